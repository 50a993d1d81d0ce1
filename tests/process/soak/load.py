"""Builds that push, and hosts that pull new, old and upstream images."""

import collections
import itertools
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from tests.process.soak.site import KEPT_TAGS
from tests.support.harness import digest_of
from tests.support.harness.client import UNREACHABLE

LAYER_BYTES = (300, 40_000, 700_000, 3_000_000)
RETRY_AFTER_SECONDS = 10  # the kubelet's first backoff
RELEASES = 20  # tags that no rule deletes


@dataclass(frozen=True)
class Image:
    repository: str
    reference: str
    digest: str


def new_layers():
    return [os.urandom(size) for size in LAYER_BYTES]


def pull(server, image):
    response = server.pull_manifest(image.repository, image.reference)
    assert (response.status, digest_of(response.body)) == (200, image.digest), response
    manifest = response.json()
    digests = [blob["digest"] for blob in (manifest["config"], *manifest["layers"])]
    with ThreadPoolExecutor(3) as pool:
        if list(pool.map(lambda digest: digest_of(server.pull_blob(image.repository, digest)), digests)) != digests:
            raise RuntimeError(f"{server.name} served wrong bytes for {image}")  # never retried


class Load:
    def __init__(self, site):
        self.site, self.base_layer = site, os.urandom(2_000_000)
        self.builds = collections.deque(maxlen=KEPT_TAGS)
        self.releases = []
        self.counts = collections.Counter()
        self.nodes = itertools.cycle(site.nodes)

    def with_one_retry(self, kind, attempt):
        self.counts[kind] += 1
        try:
            return attempt()
        except (AssertionError, *UNREACHABLE) as error:
            print(f"{time.strftime('%T')} retrying one of the {kind}: {error!r}", flush=True)
        self.counts[f"retried {kind}"] += 1
        time.sleep(RETRY_AFTER_SECONDS)
        return attempt()

    def push(self, repository, tag):
        layers = [self.base_layer, *new_layers()]
        return Image(repository, tag, self.with_one_retry("pushes", lambda: next(self.nodes).push_image(repository, tag, layers)[0]))

    def deploy(self, image):
        def pull_on(agent):
            with self.site.hosts[agent]:
                self.with_one_retry("pulls", lambda: pull(agent, image))

        with ThreadPoolExecutor(len(self.site.agents)) as pool:
            list(pool.map(pull_on, self.site.agents))

    def build(self):
        self.counts["builds"] += 1
        self.builds.append(self.push("ci/app", f"pr-{self.counts['builds']}"))
        self.deploy(self.builds[-1])

    def release(self):
        """Old releases have been evicted to the bucket."""
        if len(self.releases) < RELEASES:
            self.releases.append(self.push("prod/app", f"v{len(self.releases)}"))
        self.deploy(random.choice(self.releases))

    def pull_cold(self):
        upstream, tag = self.site.upstream, f"t{self.counts['cold images']}"
        self.counts["cold images"] += 1
        self.deploy(Image("upstream/app", tag, upstream.image(tag, new_layers())))

    def check(self):
        for image, server in itertools.product([*self.releases, *self.builds], self.site.nodes + self.site.agents):
            pull(server, image)
