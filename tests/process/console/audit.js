// The body of a function that takes the viewport's width and returns what is wrong with the page.

const [width] = arguments;
const findings = new Set();

function luminance(color) {
  const [r, g, b] = color.match(/[\d.]+/g).map(value => value / 255)
    .map(value => (value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4));
  return 0.2126 * r + 0.7152 * g + 0.0722 * b;
}

function background(element) {
  const color = getComputedStyle(element).backgroundColor;
  return color === "rgba(0, 0, 0, 0)" ? background(element.parentElement) : color;
}

if (document.documentElement.scrollWidth !== width) findings.add("the page scrolls sideways");
for (const {name} of performance.getEntriesByType("resource"))
  if (new URL(name).origin !== location.origin) findings.add(`loaded from elsewhere: ${name}`);

for (const element of document.querySelectorAll("body *:not(svg *)")) {
  if (!element.checkVisibility()) continue;
  const report = what => findings.add(`${what}: ${element.outerHTML.slice(0, 100)}`);
  if (element.matches(".card") && element.scrollWidth > element.clientWidth) report("clips its content");
  if (element.matches("a, button, input") && !element.innerText && !element.ariaLabel) report("has no name");

  const text = [...element.childNodes].map(node => node.nodeValue).join("").trim();
  if (!text) continue;
  if (/\b(undefined|NaN|null|Infinity)\b|\[object /.test(text)) report("shows a missing value");
  const levels = [getComputedStyle(element).color, background(element)].map(color => luminance(color) + 0.05);
  if (Math.max(...levels) / Math.min(...levels) < 4.5) report("is below WCAG AA contrast");
}
return [...findings];
