#!/usr/bin/env bash
# Generates a C# client from openapi.json with Kiota, and makes a newcomer's first calls with it on a real node.
# It needs a Release build of the node, the client and RaftCluster.Testing.
set -euo pipefail
cd "$(dirname "$0")/Kiota"
node=$(realpath ../../../src/Node/bin/Release/net11.0)
export KIOTA_OFFLINE_ENABLED=true KIOTA_TUTORIAL_ENABLED=false KIOTA_CLI_TELEMETRY_OPTOUT=true

dotnet tool restore
dotnet kiota generate --language CSharp --openapi "$node/openapi.json" --output obj/generated --clean-output \
  --namespace-name Generated --exclude-backward-compatible --log-level Error
dotnet build -c Release --nologo -v q -p:RestoreLockedMode=true
dotnet bin/Release/net11.0/FirstCalls.dll "$node/raftcluster-node.dll"
