var builder = DistributedApplication.CreateBuilder(args);
var raft = builder.AddRaftCluster("raft");
builder
    .AddProject<Projects.RaftCluster_Samples_Service>("shop")
    .WithHttpEndpoint(5080)
    .WithReference(raft)
    .WaitFor(raft);
builder.Build().Run();
