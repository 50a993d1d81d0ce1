"""kraken config from-env"""

import json
import subprocess

import pytest
import yaml

from tests.support.harness.released import released_binary


@pytest.fixture
def from_env(kraken, tmp_path):
    def run(text, *arguments, code=0, **environment):
        (tmp_path / ".env").write_bytes(text if isinstance(text, bytes) else text.encode())
        command = [kraken, "config", "from-env", ".env", "--out", "out", *arguments]
        result = subprocess.run(command, cwd=tmp_path, env={"ENABLE_TLS": "false", **environment}, capture_output=True, text=True, check=False)
        assert result.returncode == code, result.stderr
        return result.stderr if code else (list(json.loads((tmp_path / "out/goal.json").read_text())["members"].values()), result.stderr)

    return run


def test_files_work_as_people_save_them(from_env):
    for text in (
        "\ufeffCLUSTER_NODE_1=a\r\nCLUSTER_NODE_2=a2\r\n",
        "CLUSTER_NODE_1='a'\rCLUSTER_NODE_2=\"a2\"",
        "#!/bin/bash\n\n  export CLUSTER_NODE_1 = a  # it's first\nCLUSTER_NODE_2=${CLUSTER_NODE_1}2\t\nCLUSTER_NODE_3= # none\nexport CLUSTER_NODE_2\n",
        'CLUSTER_NODE_1="${UNSET:-"a"}"\nCLUSTER_NODE_2=b\nCLUSTER_NODE_2=$CLUSTER_NODE_1\'2\'\nREDIS_PORT=14001\nBACKUP_SCHEDULE="0 2 * * *"',
    ):
        assert from_env(text)[0] == ["a", "a2"]


def test_invalid_files_name_the_cause_and_write_nothing(from_env, tmp_path):
    for line, cause in {
        "CLUSTER_NOD_2=b": ".env:2: unknown variable CLUSTER_NOD_2; did you mean CLUSTER_NODE_2?",
        "CLUSTER_NODE_2=A": "already another node's host",
        "CLUSTER_NODE_2=10.0.1.300": "not a host name",
        "AGENT_HOSTS=b,-oOption": "not a host name",
        "CLUSTER_NODE_2=$(touch out)": "commands are not run",
        'CLUSTER_NODE_2="b': 'closing " is missing',
        "CLUSTER_NODE_2: b": "expected NAME=value",
        "PROXY_PORT=70000": "from 1 to 65535",
        "CACHE_SIZE=lots": "CACHE_SIZE",
        "CACHE_SIZE=10000000": "unit",
        "CACHE_RESERVE=20": "unit",
        "RECOVERY_ENABLED=maybe": "RECOVERY_ENABLED",
        "CLUSTER_LB_PROXY=user:hunter2@lb:5000": "user or password",
        "AUTO_BACKUP=true": "requires BACKUP_DIR",
        "CACHE_RESERVE=120%": "CACHE_RESERVE",
        "AUTH_SECRET=your-secret-key": "publicly documented",
        "AUTH_SECRET=abc$hunter2": "single quotes",
        "CERT_PATH=absent.crt": "does not exist",
        "CERT_PATH=.env\nKEY_PATH=.env": "not a valid certificate",
    }.items():
        error = from_env(f"CLUSTER_NODE_1=a\n{line}\n", code=3, ENABLE_TLS="true")
        assert cause in error and "hunter2" not in error
    assert "UTF-8" in from_env("CLUSTER_NODE_1=a".encode("utf-16"), code=3)
    assert not (tmp_path / "out").exists()


def test_arguments_win_over_the_environment_over_earlier_files(from_env, tmp_path):
    (tmp_path / "cluster_param.sh").write_text("CLUSTER_NODE_1=param\nCLUSTER_NODE_2=second\n")
    nodes, warnings = from_env("CLUSTER_NODE_1=file", "cluster_param.sh")
    assert nodes == ["file", "second"] and ".env:1 overrides cluster_param.sh:1" in warnings
    assert from_env("CLUSTER_NODE_1=file", CLUSTER_NODE_1="variable")[0] == ["variable"]
    assert from_env("CLUSTER_NODE_2=file", "--nodes", "argument", CLUSTER_NODE_1="variable")[0] == ["argument"]


def test_own_settings_are_merged_and_validated(from_env, tmp_path):
    text, secret = "CLUSTER_NODE_1=a\nNODE_CONFIG=own.yaml", "0123456789abcdefXYZ"
    (tmp_path / "own.yaml").write_text("access: {rules: [{repositories: ['**'], to: [anyone], may: [pull]}]}")
    from_env(text, ENABLE_TLS="true", AUTH_SECRET=secret)
    merged = (tmp_path / "out/node/a/files/node.yaml").read_text()
    assert "anyone" in merged and "user:admin" in merged and secret not in merged
    for own, cause in {"blob: {path: /x}": "blobs", "hashstate: {b: {label: b}}": "contradicts", "a: &a [*a]": "nested", "a: [": "own.yaml"}.items():
        (tmp_path / "own.yaml").write_text(own)
        assert cause in from_env(text, code=3)


def rendered(directory, role):
    return yaml.safe_load((directory / f"out/{role}/a/files/{role}.yaml").read_text())


def test_own_settings_are_refused_with_their_own_line(from_env, tmp_path):
    for own in ("blob: {path: /x}", "store: {size: 50}", "cluster: {token: !abc }"):
        (tmp_path / "own.yaml").write_text(f"# one\n# two\n{own}")
        variable = "AGENT_CONFIG" if own.startswith("store") else "NODE_CONFIG"
        assert "own.yaml:3" in from_env(f"CLUSTER_NODE_1=a\nAGENT_HOSTS=a\n{variable}=own.yaml", code=3)


def test_scheduled_backups_need_a_named_place(from_env, tmp_path):
    text = "CLUSTER_NODE_1=a\nNODE_CONFIG=own.yaml"
    (tmp_path / "own.yaml").write_text("backup: {schedule: '0 2 * * *'}")
    assert "requires BACKUP_DIR" in from_env(text, code=3)
    from_env(text, BACKUP_DIR="/var/backups/kraken")
    (tmp_path / "own.yaml").write_text("backup: {to: /mnt/backups}")
    from_env(text, AUTO_BACKUP="true")
    assert rendered(tmp_path, "node")["backup"] == {"to": "/mnt/backups", "schedule": "0 */6 * * *"}


def test_an_open_cluster_says_so_and_lists_its_load_balancers(from_env, tmp_path):
    text = "CLUSTER_NODE_1=a\nCLUSTER_LB_PROXY=lb:5000\nCLUSTER_LB_TRACKER=lb:5003,tracker:5003,10.0.0.9:5003\nNODE_CONFIG=own.yaml"
    (tmp_path / "own.yaml").touch()
    for variables in ({"ENABLE_TLS": "false"}, {"ENABLE_TLS": "true", "ENABLE_AUTH": "false"}):
        from_env(text, **variables)
        node = rendered(tmp_path, "node")
        assert node["access"] == {"open": True} and node["registry"]["names"] == ["a:5000", "lb:5000", "tracker:5003"]
    (tmp_path / "own.yaml").write_text("access: {htpasswd: /etc/users}")
    assert "ENABLE_AUTH=true" in from_env(text, code=3, ENABLE_TLS="true", ENABLE_AUTH="false")


def test_the_latest_release_accepts_the_files_of_a_rollback(from_env, tmp_path):
    (tmp_path / "kraken_0.7.0_amd64.deb").touch()
    from_env("CLUSTER_NODE_1=a\nAGENT_HOSTS=a\nKRAKEN_VERSION=0.7.0\nPACKAGE_DIR=.")
    released = released_binary(str(tmp_path))
    for role in ("node", "agent"):
        subprocess.run([released, "config", "check", "--kind", role, tmp_path / f"out/{role}/a/files/{role}.yaml"], check=True)


def test_agents_reserve_a_fifth_of_the_disk_and_keep_strict_tags(from_env, tmp_path):
    from_env("CLUSTER_NODE_1=a\nAGENT_HOSTS=a")
    assert rendered(tmp_path, "agent")["store"] == {"reserve": "20%"}
    assert "tags" not in rendered(tmp_path, "agent")["agent"]


def test_a_release_before_0_7_is_refused(from_env, tmp_path):
    (tmp_path / "kraken_0.0.1+git1.0123abc_amd64.deb").touch()
    for wanted in ("0.0.1", "0123abc", "v0.0.2"):
        assert "before 0.7.0" in from_env(f"CLUSTER_NODE_1=a\nKRAKEN_VERSION={wanted}\nPACKAGE_DIR=.", code=3)


def test_one_line_lists_the_mirrors_and_old_names_stay(from_env, tmp_path):
    from_env("CLUSTER_NODE_1=old")
    from_env("CLUSTER_NODE_1=a\nMIRROR_REGISTRIES=docker.io, ghcr.io, *")
    assert rendered(tmp_path, "node")["registry"] == {"names": ["a:5000", "old:5000"], "mirrors": ["docker.io", "ghcr.io", "*"]}


def test_a_mirror_and_its_files_reach_the_nodes_without_a_restart(from_env, tmp_path):
    def started():
        return json.loads((tmp_path / "out/goal.json").read_text())["nodes"][0]["started"]

    text = "CLUSTER_NODE_1=a\nAGENT_HOSTS=a\nMIRROR_REGISTRIES=docker.io"
    from_env(text)
    before = started()
    (tmp_path / "mirrors").mkdir()
    (tmp_path / "mirrors/password").write_text("hunter2")
    (tmp_path / "own.yaml").write_text("registry: {mirrors: [{host: old.test, username: me, password_file: /etc/kraken/mirrors/password}]}")
    from_env(text + "\nNODE_CONFIG=own.yaml\nMIRROR_FILES=mirrors")
    assert started() == before
    assert (tmp_path / "out/node/a/files/mirrors/password").read_text() == "hunter2"
    assert not (tmp_path / "out/agent/a/files/mirrors").exists()
    assert {"docker.io", "old.test"} <= set((tmp_path / "out/agent/a/files/mirrored-registries").read_text().split())
    from_env(text)
    assert not (tmp_path / "out/node/a/files/mirrors").exists()


def test_hosts_take_the_zone_of_their_first_pattern(from_env, tmp_path):
    from_env('CLUSTER_NODE_1=a\nAGENT_HOSTS=a\nZONES="b*=east, A*=west *=north"')
    assert [rendered(tmp_path, role)[role]["zone"] for role in ("node", "agent")] == ["west", "west"]


def test_agents_can_be_listed_in_a_file(from_env, tmp_path):
    (tmp_path / "agents").write_text("\ufeffb # first\r\n\r\n  c, d\r\na")
    from_env("CLUSTER_NODE_1=a\nAGENT_HOSTS=a\nAGENT_HOSTS_FILE=agents")
    assert sorted(path.name for path in (tmp_path / "out/agent").iterdir()) == list("abcd")


def test_a_secret_goes_only_to_the_role_that_uses_it(from_env, tmp_path):
    (tmp_path / "own.yaml").write_text("cluster: {token: '${TOKEN}'} # ${UNUSED}")
    from_env("CLUSTER_NODE_1=a\nAGENT_HOSTS=a\nNODE_CONFIG=own.yaml\nTOKEN='a $b'", UNUSED="x")
    assert [(tmp_path / f"out/{role}/a/variables").read_text() for role in ("node", "agent")] == ["TOKEN='a $b'\n", ""]


def test_zones_can_be_subnets_and_values_without_effect_draw_warnings(from_env, tmp_path):
    _, warnings = from_env('CLUSTER_NODE_1=b\nCLUSTER_NODE_1=a\nAGENT_HOSTS=10.0.1.7\nZONES="10.0.1.0/24=east 10.0.1.7=west"')
    assert yaml.safe_load((tmp_path / "out/agent/10.0.1.7/files/agent.yaml").read_text())["agent"]["zone"] == "east"
    for text in (".env:2 overrides .env:1", "10.0.1.7=west applies to no host", "no zone, such as a"):
        assert text in warnings


def test_nodes_get_the_files_proxies_and_not_the_operators(from_env, tmp_path):
    from_env("CLUSTER_NODE_1=fd00::1\nHTTPS_PROXY=http://proxy:3128\nno_proxy=.internal\nTRUSTED_PROXIES=fd00:9::/64\n", HTTPS_PROXY="http://own", HTTP_PROXY="http://own")
    node = tmp_path / "out/node/fd00::1"
    assert (node / "variables").read_text() == "HTTPS_PROXY='http://proxy:3128'\nno_proxy='.internal'\n"
    assert yaml.safe_load((node / "files/node.yaml").read_text())["http"]["trusted_proxies"] == ["fd00:9::/64"]
    assert "listen [::]:5000" in (tmp_path / "out/nginx.conf").read_text()
