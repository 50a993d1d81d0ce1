// Which addresses a process listens on and which one it tells, by what its host looks like.

#include "src/net/own_address.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/net/loop.h"

namespace kraken::net {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

/// A host with one network card, in a cluster of others.
struct Host {
  OwnAddressOptions options{.host = "127.0.0.1", .told = {}, .cluster = {"node1"}, .beyond_loopback = true};
  HostView view{
      .interfaces = {"127.0.0.1", "10.0.0.4", "::1", "fe80::4"}, .host = {}, .ways = {"10.0.0.4"}, .is_alone = false};
  std::string last = {};
  OwnAddresses operator()() const { return own_addresses(options, view, last).value(); }
};

TEST(OwnAddress, AnAgentAtLocalhostServesItsNeighboursToo) {
  Host host;
  for (const auto* name : {"127.0.0.1", "localhost"}) {
    host.options.host = name;
    EXPECT_THAT(host().listen.own, ElementsAre("127.0.0.1", "10.0.0.4")) << name;
    EXPECT_EQ((ToldAddress{"10.0.0.4", false}), host().told) << name;
  }
  // Without the word for it, nothing beyond loopback is bound; what it tells is still no other host's.
  host.options.beyond_loopback = false;
  EXPECT_THAT(host().listen.own, ElementsAre("127.0.0.1"));
  EXPECT_EQ("10.0.0.4", host().told.text);
}

TEST(OwnAddress, AnAdvertisedAddressWithoutAListenerIsAProblem) {
  Host host;
  EXPECT_THAT(host().problem, IsEmpty());
  host.options.told = "192.0.2.1";  // forwarded to this host
  EXPECT_THAT(host().problem, IsEmpty());
  host.options.beyond_loopback = false;
  for (const char* told : {"192.0.2.1", ""}) {
    host.options.told = told;
    EXPECT_THAT(host().problem, HasSubstr("tls.server.disabled"));
  }
}

TEST(OwnAddress, ItsOwnAddressAndLocalhostToo) {
  Host host;
  host.options.host = "10.0.0.4";
  EXPECT_THAT(host().listen.own, ElementsAre("10.0.0.4"));
  EXPECT_THAT(host().listen.loopback, ElementsAre("127.0.0.1", "::1"));
  EXPECT_EQ("10.0.0.4", host().told.text);
}

TEST(OwnAddress, SeveralOnOneMachineKeepToTheirLoopback) {
  Host host{.view = {.interfaces = {"127.0.0.1", "10.0.0.4"}, .host = {}, .ways = {"127.0.0.1"}, .is_alone = false}};
  host.options.host = "127.0.0.11";
  EXPECT_EQ((OwnAddresses{{{"127.0.0.11"}, {}}, {"127.0.0.11", false}}), host());
  // In a cluster of real hosts nobody can dial it, and on each of them it may be the same.
  host.view.ways = {"10.0.0.4"};
  EXPECT_EQ((OwnAddresses{{{"127.0.0.11"}, {}}, {"127.0.0.11", true}}), host());
  // By names: also several on one machine.
  host.options.host = "agent2";
  host.view.host = {"127.0.0.12"};
  host.view.ways = {"127.0.0.1"};
  EXPECT_EQ((OwnAddresses{{{"127.0.0.12"}, {}}, {"127.0.0.12", false}}), host());
}

TEST(OwnAddress, DebiansNameOfTheHostItself) {
  Host host;
  host.options.host = "node2";
  host.view.host = {"127.0.1.1"};
  EXPECT_THAT(host().listen.own, ElementsAre("127.0.1.1", "10.0.0.4"));
  EXPECT_THAT(host().listen.loopback, ElementsAre("127.0.0.1", "::1"));
  EXPECT_EQ("10.0.0.4", host().told.text);
  // The only node of its cluster has no way to another.
  host.view.ways = {"127.0.0.1"};
  host.view.is_alone = true;
  EXPECT_THAT(host().listen.own, ElementsAre("127.0.1.1", "10.0.0.4"));
}

TEST(OwnAddress, ANameWithSeveralAddresses) {
  Host host;
  host.options.host = "node2";
  host.view.interfaces = {"127.0.0.1", "10.0.0.4", "10.1.0.4", "::1", "fd00::4"};
  host.view.host = {"10.1.0.4", "fd00::4", "10.9.9.9"};  // the last is a balancer's
  host.view.ways = {"fd00::4"};
  EXPECT_THAT(host().listen.own, ElementsAre("10.1.0.4", "fd00::4"));
  EXPECT_EQ("fd00::4", host().told.text);
  host.view.ways = {"10.0.0.4"};  // not one of the name's: the configuration knows better
  EXPECT_EQ("10.1.0.4", host().told.text);
  host.view.host = {"10.9.9.9"};
  const auto other = own_addresses(host.options, host.view, "");
  ASSERT_FALSE(other);
  EXPECT_THAT(other.error().detail, HasSubstr("node2 resolves to 10.9.9.9, which is not an address of this host"));
}

TEST(OwnAddress, WhatIsNotKnownYetIsNotTold) {
  Host host;
  host.view.ways = {};
  EXPECT_THAT(host().listen.own, ElementsAre("127.0.0.1"));
  EXPECT_EQ("", host().told.text);
  host.options.host = "node2";  // which DNS does not know yet
  EXPECT_THAT(host().listen.own, IsEmpty());
  EXPECT_THAT(host().listen.loopback, ElementsAre("127.0.0.1", "::1"));
  EXPECT_EQ("", host().told.text);
}

TEST(OwnAddress, EveryAddressIsNoneToTell) {
  Host host;
  host.options.host = "0.0.0.0";
  EXPECT_EQ((OwnAddresses{{{"0.0.0.0"}, {"::1"}}, {"10.0.0.4", false}}), host());
  host.view.ways = {"fd00::4"};  // a host with only IPv6
  EXPECT_EQ((OwnAddresses{{{"0.0.0.0", "fd00::4"}, {"::1"}}, {"fd00::4", false}}), host());
  host.options.host = "::";
  EXPECT_EQ((OwnAddresses{{{"::"}, {}}, {"fd00::4", false}}), host());
}

TEST(OwnAddress, AConfiguredOneIsTold) {
  Host host;
  host.options.told = "192.0.2.7";  // the host's, around this container
  EXPECT_EQ((ToldAddress{"192.0.2.7", false}), host().told);
  EXPECT_THAT(host().listen.own, ElementsAre("127.0.0.1", "10.0.0.4"));
  host.view.interfaces.push_back("10.1.0.4");
  host.options.told = "10.1.0.4";
  EXPECT_THAT(host().listen.own, ElementsAre("127.0.0.1", "10.0.0.4", "10.1.0.4"));
}

TEST(OwnAddress, OfTwoWaysTheOneToldBeforeStays) {
  Host host;
  host.view.ways = {"10.1.0.4", "10.0.0.4"};
  EXPECT_EQ("10.1.0.4", host().told.text);
  host.last = "10.0.0.4";
  EXPECT_EQ("10.0.0.4", host().told.text);
  host.view.ways = {"10.1.0.4"};
  EXPECT_EQ("10.1.0.4", host().told.text);
}

TEST(OwnAddress, IsFoundByTheWayToTheCluster) {
  Loop loop;
  OwnAddress own({.host = "localhost", .told = {}, .cluster = {"127.0.0.3"}, .beyond_loopback = true});
  ASSERT_TRUE(block_on(loop.executor(), own.look()));
  EXPECT_EQ((ToldAddress{"127.0.0.1", false}), own.told());
}

}  // namespace
}  // namespace kraken::net
