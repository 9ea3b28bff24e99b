using System.Text.RegularExpressions;
using RaftCluster.Tests.EndToEnd.Cluster;
using Xunit.Sdk;

namespace RaftCluster.Tests.EndToEnd.Files;

/// <summary>
/// Each kind of file that a cluster leaves, under each fault. A seeded sample runs, unless <c>RAFT_TEST_TIME</c> is
/// set. <c>RAFT_FILE_FAULTS</c> is a regular expression that selects cases, such as <c>MANIFEST.* Truncated</c>.
/// </summary>
public sealed class FileSweepTests
{
    private const int Sample = 3;

    [Fact, Long]
    public Task Single_stopped_node_has_all_rows_once_its_file_is_back() =>
        SweepAsync(Victims.SingleNode, isRunning: false);

    [Fact, Long]
    public Task Single_running_node_gives_no_wrong_read_or_backup() => SweepAsync(Victims.SingleNode, isRunning: true);

    [Theory, Long]
    [InlineData(Victims.Follower, false)]
    [InlineData(Victims.Follower, true)]
    [InlineData(Victims.Leader, false)]
    [InlineData(Victims.Leader, true)]
    public Task One_node_of_three_costs_no_write(Victims victims, bool isRunning) => SweepAsync(victims, isRunning);

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public Task All_nodes_give_no_wrong_read_or_backup(bool isRunning) => SweepAsync(Victims.AllNodes, isRunning);

    private static async Task SweepAsync(Victims victims, bool isRunning)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "processes are killed, paused and resumed with Linux's signals");
        await using var cluster = await TestCluster.StartAsync(
            victims == Victims.SingleNode ? 1 : 3,
            SweptCluster.Options
        );
        var swept = new SweptCluster(cluster, victims);
        await swept.PrepareAsync();
        var cases = (
            from kind in swept.Kinds
            from fault in Enum.GetValues<FileFault>()
            let name = $"{victims} {(isRunning ? "running" : "stopped")} {kind.Key} {fault}"
            where fault.AppliesTo(kind.Value) && (isRunning || fault != FileFault.Replaced)
            where Regex.IsMatch(name, Environment.GetEnvironmentVariable("RAFT_FILE_FAULTS") ?? "")
            select (name, kind.Key, fault)
        ).ToArray();
        Assert.SkipWhen(cases.Length == 0, "RAFT_FILE_FAULTS selects none of these cases");
        new Random(Search.Seed + (2 * (int)victims) + (isRunning ? 1 : 0)).Shuffle(cases);

        var search = new Search();
        foreach (var (at, (name, kind, fault)) in cases.TakeWhile((_, at) => at < Sample || search.HasTimeLeft).Index())
        {
            try
            {
                search.Print($"{at + 1}/{cases.Length} {name}: {await swept.RunAsync(kind, fault, isRunning)}");
            }
            catch (XunitException finding)
            {
                search.Report(name, () => $"{name}: {finding.Message}\n{cluster.Logs(8)}");
            }
        }

        search.AssertNothingFound();
    }
}
