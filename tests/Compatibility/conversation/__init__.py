"""Records how a release responds to requests and commands, and replays them at a later build."""
