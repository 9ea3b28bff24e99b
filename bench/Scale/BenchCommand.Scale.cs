using System.CommandLine;
using RaftCluster.Bench.Scale;

namespace RaftCluster.Bench;

/// <content>An operator's tasks on a large table.</content>
internal static partial class BenchCommand
{
    private static Command AtScale()
    {
        var all = string.Join(',', ScaleRun.Steps);
        var sizes = List("--rows", "Sizes of the table.", "3000000,30000000", name => Number(name, 1_000, 100_000_000));
        var steps = List(
            "--steps",
            "The steps, in their order.",
            all,
            name => ScaleRun.Steps.Contains(name) ? name : throw new FormatException($"'{name}' is not one of {all}")
        );
        var nodes = Number("--nodes", "How many nodes are loaded.", 1, 1, 7);
        var memory = Number("--memory", "MiB for each process, which needs root; 0 for no limit.", 2048, 0, 1 << 20);
        var keep = new Option<string?>("--keep") { Description = "A folder whose data stays for the next run." };
        var raftctl = RaftctlOption();
        return WithNode(
            new Command("scale", "Loads, indexes, backs up, restores and drops a large table.")
            {
                sizes,
                steps,
                nodes,
                memory,
                keep,
                raftctl,
            },
            async (parsed, node, data, stop) =>
            {
                Console.WriteLine(StepMeter.Head);
                var failed = 0;
                foreach (var rows in parsed.GetRequiredValue(sizes))
                {
                    var folder = Path.GetFullPath(Path.Combine(parsed.GetValue(keep) ?? data, $"{rows}"));
                    using var groups = new MemoryGroups((long)parsed.GetValue(memory) << 20);
                    var cli = parsed.GetRequiredValue(raftctl);
                    await using var run = new ScaleRun(node, cli, folder, rows, parsed.GetValue(nodes), groups, stop);
                    failed += await run.MeasureAsync(parsed.GetRequiredValue(steps));
                }

                if (failed > 0)
                {
                    throw new IOException($"{failed} of the steps failed");
                }
            }
        );
    }
}
