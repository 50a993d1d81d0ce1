.PHONY: images load

# The Debian package for the ssh deployment, and the container image for Compose and Kubernetes, in ../../dist.
KINDS ?= deb image
images:
	../../scripts/package $(KINDS) $(PACKAGE_FLAGS)

# Loads the newest image into Docker for compose.yaml.
IMAGE ?= $(lastword $(sort $(wildcard ../../dist/kraken-*.oci)))
load:
	@test -d "$(IMAGE)" || { echo "there is no image; run make images" >&2; exit 1; }
	skopeo copy --quiet oci:$(IMAGE) docker-archive:/dev/stdout:kraken:local | docker load
