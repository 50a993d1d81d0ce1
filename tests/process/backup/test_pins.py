"""Pinned images are in every backup, and the rest of the cache is not."""

from tests.process.backup.site import BackupSite, layer_of
from tests.process.content.images import make_image, make_index


def test_a_pinned_image_is_restored_without_its_upstream(kraken: str) -> None:
    index, other, cosign = make_index(make_image("amd64"), make_image("arm64")), make_image("other"), make_image("cosign")
    signature = make_image("signature", subject=index)
    with BackupSite(kraken) as site:
        upstream, app = site.upstream, site.start().client("upstream/app")
        for image in (index, *index.children, other, cosign, signature):
            upstream.blobs |= image.blobs | {image.name: image.body}
        upstream.tags |= {"v1": index.name, "other": other.name, index.cosign_tag: cosign.name}
        upstream.referrers = {index.name: [signature.descriptor()]}
        assert app.resolve("other") == other.name and app.can_pull(other)
        site.command("cache", "pin", "upstream/app:v1")
        site.backup("create")  # before the nodes have fetched it
        assert not site.saved_blob(layer_of(other)).exists()

        (site.location / "docker").chmod(0o755)  # as after a copy
        site.backup("create")
        assert (site.location / "docker").stat().st_mode & 0o077 == 0

        upstream.refusals["/v2/"] = 503
        site.restart(wipe=True)
        site.backup("restore", "--yes")
        assert (app.resolve("v1"), app.resolve(index.cosign_tag), app.referrers(index)) == (index.name, cosign.name, [signature.name])
        assert all(map(app.can_pull, (index, cosign, signature)))


def test_a_backup_that_lacks_a_pinned_layer_is_partial(kraken: str) -> None:
    image = make_image("image")
    with BackupSite(kraken) as site:
        site.start().upstream.blobs |= image.blobs | {image.name: image.body}
        site.upstream.tags["v1"] = image.name
        site.upstream.refusals[layer_of(image)] = 404
        site.command("cache", "pin", "upstream/app:v1")
        assert "upstream/app:v1" in site.refused(1, "create") and site.states() == ["partial"]
        site.restart(wipe=True)
        assert "upstream/app:v1" in site.refused(8, "restore", "--yes")
