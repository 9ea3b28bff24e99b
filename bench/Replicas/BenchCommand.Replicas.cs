using System.CommandLine;
using RaftCluster.Bench.Replicas;

namespace RaftCluster.Bench;

/// <content>Read replicas.</content>
internal static partial class BenchCommand
{
    private static Command OfReplicas()
    {
        string[] parts = ["reads", "bytes", "catch-up", "churn"];
        var only = new Option<string>("--only") { Description = "One part of the run." }.AcceptOnlyFromAmong(parts);
        var counts = List("--replicas", "The numbers of replicas.", "0,1,4,16", text => Number(text, 0, 48));
        var churn = Number("--churn", "How many replicas come and go.", 100, 1, 10_000);
        return WithNode(
            new Command("replicas", "Measures what read replicas add, and what they cost.") { only, counts, churn },
            async (parsed, program, folder, stop) =>
            {
                int[] ascending = [.. parsed.GetRequiredValue(counts).Order()];
                foreach (var part in parsed.GetValue(only) is { } one ? [one] : parts)
                {
                    await using var cluster = new ReplicaCluster(program, Path.Combine(folder, part), stop);
                    await (
                        part switch
                        {
                            "reads" => ReadsRun.MeasureAsync(cluster, ascending, stop),
                            "bytes" => LinkRun.MeasureBytesAsync(cluster, ascending, stop),
                            "catch-up" => LinkRun.MeasureCatchUpAsync(cluster, stop),
                            _ => ChurnRun.MeasureAsync(cluster, parsed.GetValue(churn), stop),
                        }
                    );
                    Console.WriteLine();
                }
            }
        );
    }
}
