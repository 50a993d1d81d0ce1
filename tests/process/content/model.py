"""The reference model: what one repository must answer under the production profile. It knows nothing of storage."""

from tests.process.content.images import Image


class Permissions:
    """Of a cluster whose rules all come from commands."""

    def __init__(self) -> None:
        self.users: set[str] = set()  # besides those of the htpasswd file
        self.granted: set[tuple[str, str, str]] = set()  # user, permission, repository

    def allow(self, user: str, permission: str, repository: str) -> bool:
        return any((user, one, repository) in self.granted for one in (permission, "push"))


class Repository:
    def __init__(self, name: str) -> None:
        self.name = name
        self.images: dict[Image, bool] = {}  # all that were ever pushed, and whether each exists
        self.tags: dict[str, Image] = {}  # oldest push first
        self.used_tags: set[str] = set()
        self.history: dict[str, list[str | None]] = {}  # of each tag, oldest first; None is a delete
        self.undated: set[str] = set()  # tags whose push time was lost in a restore
        self.deleted_tags: dict[str, tuple[Image, bool]] = {}  # and whether each went with its image
        self.recoverable: dict[Image, set[str]] = {}  # deleted images, and the signature tags deleted after them
        self.tombstones: set[Image] = set()  # deleted images that a backup remembers, but that cannot be undeleted

    def live(self) -> list[Image]:
        return [image for image, exists in self.images.items() if exists]

    def is_protected(self, tag: str) -> bool:
        return self.name.startswith("prod/") and tag.startswith("v")

    def referrers(self, subject: Image) -> list[str]:
        return sorted(image.name for image in self.live() if image.subject == subject)

    def put(self, image: Image, tag: str | None, bucket_is_down: bool = False) -> int:
        if tag and self.is_protected(tag):
            if tag not in self.tags and bucket_is_down:
                return 503
            if self.tags.get(tag, image) != image:
                return 403
        self.images[image] = True
        self.recoverable.pop(image, None)
        self.tombstones.discard(image)
        if tag:
            if self.tags.pop(tag, None) != image:
                self.history.setdefault(tag, []).append(image.sha256)
            self.tags[tag] = image
            self.used_tags.add(tag)
            self.undated.discard(tag)
        return 201

    def delete_tag(self, tag: str, with_image: bool = False) -> int:
        if self.is_protected(tag):
            return 403
        self.deleted_tags[tag] = self.tags.pop(tag), with_image
        self.history[tag].append(None)
        for image, signatures in self.recoverable.items():
            if image.cosign_tag == tag:
                signatures.add(tag)
        return 202

    def delete_image(self, image: Image) -> int:
        tags = [tag for tag, target in self.tags.items() if target == image]
        if any(map(self.is_protected, tags)):
            return 403
        for tag in tags:
            self.delete_tag(tag, with_image=True)
        self.images[image] = False
        self.recoverable[image] = set()
        return 202

    def undelete(self, image: Image) -> None:
        signatures = self.recoverable[image]
        self.put(image, None)
        for tag, (target, with_image) in sorted(self.deleted_tags.items()):
            if tag not in self.tags and (tag in signatures or (with_image and target == image)):
                self.put(target, tag)

    def expired(self, undated: set[str]) -> list[str]:
        """All builds but the two newest."""
        builds = [tag for tag in self.tags if tag.startswith("pr-") and tag not in undated]
        return builds[:-2] if self.name.startswith("ci/") else []

    def apply_retention(self) -> None:
        orphans = [image.cosign_tag for image in [*self.recoverable, *self.tombstones] if image.cosign_tag in self.tags and self.name.startswith("ci/")]
        for tag in self.expired(self.undated) + orphans:
            self.delete_tag(tag)

    def restore(self) -> None:
        """From the bucket alone."""
        self.restore_backup()
        self.undated = set(self.tags)
        self.history = {tag: [image.sha256] for tag, image in self.tags.items()}
        self.tombstones.clear()

    def restore_backup(self) -> None:
        self.tombstones.update(self.recoverable)
        self.deleted_tags.clear()
        self.recoverable.clear()
