"""The OpenAPI file and the configuration's JSON Schema describe what the binary does. Run with --update to regenerate the file."""

import json
import re
import subprocess
import textwrap
import urllib.parse

import pytest
import yaml

from tests.support.harness import ROOT, request
from tests.support.harness.access import HASH

OPENAPI = ROOT / "docs/reference/openapi.json"

pytestmark = pytest.mark.external


def errors(value, schema):
    import jsonschema  # the default tier collects this file without it

    return [f"{list(error.absolute_path)}: {error.message}" for error in jsonschema.Draft202012Validator(schema).iter_errors(value)]


def closed(schema):
    """Also refuses undescribed fields, which the published schema allows for the sake of later releases."""
    if isinstance(schema, list):
        return [closed(one) for one in schema]
    if not isinstance(schema, dict):
        return schema
    return ({"additionalProperties": False} if "properties" in schema else {}) | {key: closed(value) for key, value in schema.items()}


def test_the_openapi_file_is_current(kraken, update):
    generated = subprocess.check_output([kraken, "routes", "--openapi"], text=True)
    if update:
        OPENAPI.write_text(generated)
    assert OPENAPI.read_text() == generated


def test_generators_get_wide_integers_and_required_parameters():
    text = OPENAPI.read_text()
    assert text.count('"integer"') == text.count('"format": "int64"') > 0
    parameters = json.loads(text)["paths"]["/rights/tokens"]["put"]["parameters"]
    assert {one["name"] for one in parameters if one["required"]} == {"name", "may", "on"}


@pytest.mark.cluster(agents=1)
def test_every_operation_responds_as_described(cluster):
    document = json.loads(OPENAPI.read_text())
    paths = document["paths"]
    operations = {one["operationId"]: (method.upper(), path, one) for path, methods in paths.items() for method, one in methods.items()}
    called = set()

    def complete(schema):
        return closed(schema) | {"components": {"schemas": closed(document["components"]["schemas"])}}

    def call(operation, body=None, /, **values):
        method, path, described = operations[operation]
        parameters = {one["name"]: one for one in described["parameters"]}
        assert {name for name, one in parameters.items() if one["required"]} <= set(values) <= set(parameters), operation
        query = urllib.parse.urlencode({name: value for name, value in values.items() if parameters[name]["in"] == "query"})
        if body is not None:
            kind, content = next(iter(described["requestBody"]["content"].items()))
            assert errors(body, complete(content["schema"])) == []
            body = (json.dumps(body) if kind == "application/json" else body).encode()
        port = int(described.get("servers", document["servers"])[0]["url"].rpartition(":")[2])
        response = request(method, cluster.nodes[0].host, port, f"{path.format(**values)}?{query}", body=body, tls=cluster.admin)
        assert str(response.status) in described["responses"], (operation, response)
        assert errors(response.json(), complete(described["responses"][str(response.status)]["content"]["application/json"]["schema"])) == [], operation
        called.add(operation)
        return response.json()

    team, app = "team-a/**", "team-a/app"
    cluster.nodes[0].push_image(app, "v1", [b"layer"])
    call("listRepositories", q="team")
    call("listTags", name=app)
    call("getRepositorySize", name=app)
    assert call("getStoredName", name=app)["name"] == app
    call("setTag", tag=f"{app}:v2", to="v1")
    for operation in ("getTag", "getTagHistory", "deleteTag"):
        call(operation, tag=f"{app}:v2")
    call("putUser", HASH, name="carol")
    call("addMember", name="team-a", who="user:carol")
    call("grant", to="group:team-a", may="push", repositories=team)
    assert call("listPermissions")["users"]
    call("revoke", to="group:team-a", repositories=team)
    call("removeMember", name="team-a", who="user:carol")
    call("deleteUser", name="carol")
    call("createToken", name="builder", may="push", on=team, ttl="1d")
    call("rotateToken", name="builder", overlap="1h")
    assert call("listTokens")["tokens"]
    call("deleteToken", name="builder")
    call("setQuota", repositories=team, size="1GB")
    call("getUsage", repositories=team)
    call("deleteQuota", repositories=team)
    call("setRetentionRule", repositories=team, tags=".*", newest=3)
    call("listRetentionRules")
    call("deleteRetentionRule", repositories=team)
    assert call("applyPolicy", {"documents": ["{name: team-b, quotas: {team-b/**: 1GB}}"]})["changes"]
    assert call("exportPolicy", name="team-b")["documents"]
    job = call("startPreheat", {"image": f"{app}:v1", "agents": ["*"]})["id"]
    call("listPreheats")
    call("getPreheat", id=job)
    call("cancelPreheat", id=job)
    assert called == set(operations)


def test_the_configuration_schema_accepts_the_manuals_examples_and_no_typo(kraken):
    schemas = [json.loads(subprocess.check_output([kraken, "config", "schema", role])) for role in ("node", "agent")]
    checked = 0
    foreign = {ROOT / "docs/operations/migration.md", ROOT / "docs/start/kubernetes.md"}  # Uber Kraken's keys; Helm values
    for page in sorted(set((ROOT / "docs").rglob("*.md")) - foreign):
        for block in re.findall(r"^ *```yaml\n(.*?)^ *```$", page.read_text(), re.MULTILINE | re.DOTALL):
            settings = yaml.safe_load(textwrap.dedent(block))
            found = [errors(settings, schema) for schema in schemas if isinstance(settings, dict) and set(settings) <= set(schema["properties"])]
            assert not found or [] in found, (page.name, found)
            checked += bool(found)
    assert checked > 20
    for valid in ("raft: {shards: '${SHARDS}'}", "gc:", "raft: {shards: }", "tls: {cas: ca.crt}", "node: {label: 7}"):
        assert errors(yaml.safe_load(valid), schemas[0]) == [], valid
    for typo in ("raft: {shards: many}", "retention: [{tags: [{keep: {latest: 3}}]}]", "access: {issuers: [{scopes: [openid]}]}", "protect: [{tag: v.*}]"):
        assert errors(yaml.safe_load(typo), schemas[0]), typo
