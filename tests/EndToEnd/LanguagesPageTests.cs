using RaftCluster.Tests.Documentation;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.EndToEnd.Etcd;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>The programs of the page on other languages run as they stand there.</summary>
[Long]
public sealed class LanguagesPageTests(SharedCluster shared) : SharedClusterTests(shared)
{
    private protected override int Count => 1;

    [Theory]
    [InlineData("python", "python3", "-")]
    [InlineData("js", "node", "--input-type=module")]
    public async Task Program_passes_a_dead_node_and_reads_its_write(string language, string program, string option)
    {
        var folders = Environment.GetEnvironmentVariable("PATH")!.Split(Path.PathSeparator);
        Assert.SkipUnless(folders.Any(folder => File.Exists(Path.Combine(folder, program))), $"needs {program}");
        var code = Page.Read("docs/develop/languages.md").Text.Split($"```{language}\n")[1].Split("```")[0];
        var nodes = $"RAFT_ENDPOINTS=http://127.0.0.1:{FreePorts.Find(1)[0]},{Cluster.Endpoints}";

        Assert.Equal("hello", (await Tool.RunAsync("env", [nodes, program, option], code)).Trim());
    }
}
