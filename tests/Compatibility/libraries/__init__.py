"""Runs the client tests of a release against the client libraries and nodes of a later build."""
