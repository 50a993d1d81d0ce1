"""The Compose file of docs/start/try.md under a real dockerd."""

import pytest

from tests.deploy import conda
from tests.deploy.images import hello_image, write_image

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200), pytest.mark.needs("dockerd", "skopeo", "nginx", "prometheus", "busybox")]
COMPOSE = "docker-compose --progress quiet"
NGINX_FILES = ["/etc/passwd", "/etc/group", "/run", "/etc/nginx/modules-enabled/50-mod-stream.conf", "/usr/share/nginx/modules/ngx_stream_module.so"]


def test_compose(sandbox, image):
    run, directory = sandbox.run, sandbox.directory
    sandbox.path.append(conda.install("docker-compose"))
    sandbox.start("dockerd", "dockerd")
    sandbox.wait("docker info >/dev/null")
    run(f"make load IMAGE={image}")
    assert "health --local" in run("docker inspect --format '{{.Config.Healthcheck.Test}}' kraken:local")
    for name, layout in {
        "nginx:stable": write_image(directory / "nginx", ["/usr/sbin/nginx", "-g", "daemon off;"], NGINX_FILES),
        "prom/prometheus:latest": write_image(directory / "prometheus", ["/usr/bin/prometheus"]),
        "localhost:5000/company/myapp:v1.0": hello_image(directory / "app"),
    }.items():
        run(f"skopeo copy --quiet oci:{layout} docker-archive:/dev/stdout:{name} | docker load")

    run(f"{COMPOSE} up --wait")
    run("docker cp kraken-setup:/var/lib/kraken/pki compose/")
    sandbox.environment["KRAKEN_CERT"] = directory / "compose/pki/admin"
    run("./test/test_cluster.sh localhost:5000 localhost:16000")
    run("docker push localhost:5000/company/myapp:v1.0", code=1)
    run("docker login localhost:5000 --username admin --password-stdin <compose/pki/admin.password")
    run("docker push localhost:5000/company/myapp:v1.0; docker rmi localhost:5000/company/myapp:v1.0")
    assert run("curl -sk -o /dev/null -w '%{http_code}' https://localhost:16000/v2/company/myapp/manifests/v1.0") == "401"
    run("docker login localhost:16000 --username admin --password-stdin <compose/pki/admin.password")
    run("./test/kraken-pull.sh company/myapp:v1.0 localhost:16000")
    assert run("docker run --rm company/myapp:v1.0") == "hello\n"
    run("./test/kraken-pull.sh company/absent:v1", code=5)
    run("./test/kraken-pull.sh company/myapp:v1.0 localhost:1", code=4)
    assert "node.ready" in run("docker logs kraken-cluster-node-1 2>&1 | grep node.ready")
    run("docker stats --no-stream kraken-agent; docker logs kraken-load-balancer; docker exec kraken-cluster-node-1 kraken status")

    run("docker stop kraken-cluster-node-1; docker restart kraken-load-balancer")
    sandbox.wait("curl -fs localhost:5000/health")
    run("./test/test_cluster.sh localhost:5000 localhost:16000; docker restart kraken-cluster-node-1")

    run(f"{COMPOSE} down; {COMPOSE} --profile monitoring up --wait")
    run("kraken pull localhost:5000/company/myapp:v1.0 pulled")
    sandbox.wait("""curl -s 'localhost:9090/api/v1/query?query=sum(up)' | grep '"4"'""")
    assert "KrakenNodeDown" in run("curl -s localhost:9090/api/v1/rules")
    run(f"{COMPOSE} --profile monitoring down --volumes")
