apiVersion: v2
name: kraken
description: A highly available peer-to-peer container registry
type: application
version: 0.8.0
appVersion: 0.8.0
