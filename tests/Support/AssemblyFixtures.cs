using RaftCluster.Tests;

[assembly: AssemblyFixture(typeof(InternalErrors))]
