"""Headless Chromium on one node's console."""

import base64
import hashlib
import ssl
import subprocess
from pathlib import Path

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

from tests.support.harness import require_program, wait_for
from tests.support.harness.access import PASSWORD

AUDIT = Path(__file__).with_name("audit.js").read_text()


def public_key_hash(host):
    certificate = ssl.get_server_certificate((host, 14002))
    pem = subprocess.run(["openssl", "x509", "-pubkey", "-noout"], input=certificate, capture_output=True, text=True, check=True).stdout
    return base64.b64encode(hashlib.sha256(base64.b64decode("".join(pem.splitlines()[1:-1]))).digest()).decode()


class Browser:
    def __init__(self, host, user, screenshots=None, port=14002):
        """Without a user, the node has neither TLS nor logins."""
        self.screenshots = screenshots
        self.origin = f"{'https' if user else 'http'}://{host}:{port}"
        self.path = "/" if port == 14002 else "/console"
        options = webdriver.ChromeOptions()
        options.binary_location = require_program("chromium")
        for argument in (
            "--headless",
            "--no-sandbox",  # Chromium requires this of root
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--hide-scrollbars",
            "--no-proxy-server",
            f"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE {host}",
            *([f"--ignore-certificate-errors-spki-list={public_key_hash(host)}"] if user else []),
        ):
            options.add_argument(argument)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.driver = webdriver.Chrome(service=Service(require_program("chromedriver")), options=options)
        self.run = self.driver.execute_script
        try:
            self.emulate(1280, "light")
            self.driver.get(self.origin.replace("//", f"//{user}:{PASSWORD}@" if user else "//") + self.path)  # answers the Basic challenge
            self.expect(user or "Authentication is off", within="#session")
        except BaseException:
            self.close()
            raise

    def close(self):
        self.driver.quit()

    def emulate(self, width, scheme, height=800):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def open(self, page):
        self.driver.get(f"{self.origin}{self.path}#/{page}")

    def texts(self, selector):
        return self.run("return [...document.querySelectorAll(arguments[0])].map(element => element.innerText.trim())", selector)

    def rows(self, within):
        """The rows of the tables there, as text by column."""
        script = """return [...document.querySelectorAll(`${arguments[0]} tbody tr`)].map(row =>
          Object.fromEntries([...row.cells].map(cell => [cell.dataset.label, cell.innerText])))"""
        return [{column: " ".join(text.split()) for column, text in row.items()} for row in self.run(script, within)]

    def wait(self, condition, what):
        try:
            return wait_for(condition, 45, what, 0.1)
        except AssertionError as error:
            error.add_note(f"page: {self.texts('body')}\nconsole: {self.errors()}")
            raise

    def expect(self, *parts, within="main"):
        self.wait(lambda: any(all(part in text for part in parts) for text in self.texts(within)), f"{within} shows {parts}")

    def expect_rows(self, names):
        self.wait(lambda: self.texts("td:first-child") == names, f"the rows are {names}")

    def find(self, selector):
        return self.wait(lambda: self.driver.find_elements(By.CSS_SELECTOR, selector), selector)[0]

    def press(self, name):
        """Activates a link or button with the keyboard."""
        path = f"//*[self::a or self::button][normalize-space()='{name}' or @aria-label='{name}'][not(@disabled)]"
        self.wait(lambda: self.driver.find_elements(By.XPATH, path), name)[0].send_keys(Keys.ENTER)

    def search(self, text):
        self.find("input[type=search]").send_keys(Keys.CONTROL, "a", Keys.NULL, text)

    def clipboard(self):
        self.driver.execute_cdp_cmd("Browser.grantPermissions", {"permissions": ["clipboardReadWrite", "clipboardSanitizedWrite"]})
        return self.run("return navigator.clipboard.readText()")

    def errors(self):
        """The browser console's messages since the last call."""
        return [entry["message"] for entry in self.driver.get_log("browser")]

    def audit(self, name):
        """Runs audit.js at two widths in both schemes."""
        for width in (320, 1280):
            for scheme in ("dark", "light"):
                self.emulate(width, scheme)
                if self.screenshots:
                    self.screenshots.mkdir(exist_ok=True)
                    self.emulate(width, scheme, self.run("return document.documentElement.scrollHeight"))
                    assert self.driver.save_screenshot(f"{self.screenshots}/{name}-{width}-{scheme}.png")
                findings = self.run(AUDIT, width)
                assert not findings, (width, scheme, findings)
