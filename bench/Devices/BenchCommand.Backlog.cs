using System.CommandLine;
using RaftCluster.Bench.Devices;

namespace RaftCluster.Bench;

/// <content>The command <c>backlog</c>.</content>
internal static partial class BenchCommand
{
    private static Command OfBacklog()
    {
        var writes = Number("--writes", "The smaller backlog. The larger has ten times as many.", 20_000, 1, 100_000);
        var kind = new Option<Backlog>("--kind")
        {
            Description = "New rows, edits of one row, or edits of one row that the cluster rejects.",
        };
        var command = new Command("backlog", "Measures how a device's upload grows with its offline writes.")
        {
            writes,
            kind,
        };
        return WithNode(
            command,
            async (parsed, node, data, stop) =>
            {
                var run = new BacklogRun(node, data, stop);
                Console.WriteLine(BacklogRun.Head);
                Console.WriteLine(await run.MeasureAsync(parsed.GetValue(kind), parsed.GetValue(writes)));
                Console.WriteLine(await run.MeasureAsync(parsed.GetValue(kind), 10 * parsed.GetValue(writes)));
            }
        );
    }
}
