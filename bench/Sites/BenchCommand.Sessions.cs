using System.CommandLine;
using RaftCluster.Bench.Pairs;
using RaftCluster.Bench.Sites;

namespace RaftCluster.Bench;

/// <content>Sessions that move between two sites.</content>
internal static partial class BenchCommand
{
    private static Command Sessions()
    {
        var nodes = Number("--nodes", "How many nodes a site has. With several, followers are asked.", 1, 1, 7);
        var pairs = Number(
            "--pairs",
            "How many rounds of reads run with a token and without.",
            40,
            Ratio.FewestPairs,
            1000
        );
        var moves = Number("--moves", "How many waits of each kind are measured.", 50, 1, 10_000);
        var command = new Command("sessions", "Measures what a session token of another site costs a read.")
        {
            nodes,
            pairs,
            moves,
        };
        return WithNode(
            command,
            async (parsed, node, data, stop) =>
            {
                await using var run = new SessionsRun(node, data, parsed.GetValue(nodes), stop);
                await run.StartAsync();
                await run.MeasureCostAsync(parsed.GetValue(pairs));
                await run.MeasureWaitsAsync(parsed.GetValue(moves));
            }
        );
    }
}
