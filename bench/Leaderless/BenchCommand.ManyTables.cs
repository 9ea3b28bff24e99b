using System.CommandLine;
using RaftCluster.Bench.Leaderless;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench;

/// <content>A cluster with many placed tables.</content>
internal static partial class BenchCommand
{
    private static Command ManyTables()
    {
        var tables = Number("--tables", "How many tables the second run has. The first has a tenth.", 200, 10, 10_000);
        var rows = Number("--rows", "How many rows each table has.", 0, 0, 1_000_000);
        var duration = Span("--duration", "How long the idle nodes are measured.", "10s");
        var (folder, program) = RecoveryOptions();
        var command = new Command("many-tables", "Measures idle nodes, a join and a removal with many placed tables.")
        {
            tables,
            rows,
            duration,
            folder,
            program,
        };
        command.SetAction((parsed, stop) => OrOneLineAsync(MeasureBothAsync(parsed, stop)));
        return command;

        async Task<int> MeasureBothAsync(ParseResult parsed, CancellationToken stop)
        {
            Console.WriteLine(ManyTablesRun.Heading);
            foreach (var count in new[] { parsed.GetValue(tables) / 10, parsed.GetValue(tables) })
            {
                // All nodes share this machine's processors, and an election would count as the time of the join.
                string[] options = ["--election-timeout", "5s"];
                var exitCode = await WithProductsAsync(
                    "raft",
                    Products(parsed.GetValue(program), etcd: "", parsed.GetRequiredValue(folder), options),
                    async products =>
                    {
                        using var run = new ManyTablesRun((RaftServers)products[0], count, parsed.GetValue(rows));
                        Console.WriteLine(await run.MeasureAsync(parsed.GetValue(duration), stop));
                        return 0;
                    }
                );
                if (exitCode != 0)
                {
                    return exitCode;
                }
            }

            return 0;
        }
    }
}
