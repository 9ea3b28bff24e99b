using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Etcd;

/// <summary>
/// Clients of other languages do with a cluster what they do with etcd; their programs check each step themselves.
/// </summary>
[Long]
public sealed class LibraryTests(SharedCluster shared) : SharedClusterTests(shared)
{
    [Fact]
    public async Task That_of_Python_works()
    {
        Tool.Require("/usr/lib/python3/dist-packages/etcd3/__init__.py", "Debian's package python3-etcd3");
        Assert.Equal("done\n", await RunPythonAsync("client.py"));
    }

    [Fact]
    public async Task That_of_Python_for_the_gateway_works()
    {
        Tool.Require("/usr/lib/python3/dist-packages/etcd3gw/__init__.py", "Debian's package python3-etcd3gw");
        Assert.Equal("done\n", await RunPythonAsync("gateway.py"));
    }

    [Fact]
    public async Task That_of_JavaScript_works()
    {
        Tool.Require(
            Tool.File("node_modules/etcd3/package.json"),
            "'npm ci' in tests/EndToEnd/Etcd/Programs, as .ci/etcd does it"
        );
        Assert.Equal("done\n", await Tool.RunAsync("node", [Tool.File("client.mjs"), Cluster.Endpoints]));
    }

    private Task<string> RunPythonAsync(string program) =>
        Tool.RunAsync("/usr/bin/python3", [Tool.File(program), string.Join(',', Cluster.Authorities)]);
}
