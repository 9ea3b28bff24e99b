using System.CommandLine;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Subscriptions;

namespace RaftCluster.Bench;

/// <content>Jobs of workers.</content>
internal static partial class BenchCommand
{
    private static Command Jobs()
    {
        var nodes = Number("--nodes", "How many nodes.", 1, 1, 7);
        var jobs = Number("--jobs", "How many jobs each row measures.", 2_400, 1, 1_000_000);
        var command = new Command("jobs", "Measures what a job costs, alone and beside events that wait for a retry.")
        {
            nodes,
            jobs,
        };
        return WithNode(
            command,
            async (parsed, node, data, stop) =>
            {
                await using var servers = new RaftServers(node, data) { Count = parsed.GetValue(nodes) };
                await servers.StartAsync(stop);
                using var run = new JobsRun(servers, await servers.NodeAsync(Load.Via.Leader, stop), stop);
                await run.MeasureAsync(parsed.GetValue(jobs));
            }
        );
    }
}
