apiVersion: v2
name: server
version: 1.2.3
