using System.CommandLine;
using RaftCluster.Bench.Tables;

namespace RaftCluster.Bench;

/// <content>Filters, indexes and imports beside PostgreSQL.</content>
internal static partial class BenchCommand
{
    private static Command TablesBesidePostgres()
    {
        var sizes = List("--rows", "Sizes of the table.", "100000,1000000", name => Number(name, 10_000, 10_000_000));
        var postgres = new Option<DirectoryInfo>("--postgres")
        {
            Description = "The folder of PostgreSQL's programs.",
            Required = true,
        }.AcceptExistingOnly();
        var raftctl = RaftctlOption();
        return WithNode(
            new Command("tables", "Compares filters, indexes and imports with PostgreSQL's.")
            {
                sizes,
                postgres,
                raftctl,
            },
            async (parsed, node, data, stop) =>
            {
                Console.WriteLine(TablesRun.Head);
                foreach (var rows in parsed.GetRequiredValue(sizes))
                {
                    var folder = Path.Combine(data, $"{rows}");
                    await using var ours = new RaftUsers(node, parsed.GetRequiredValue(raftctl), folder, stop);
                    await using var theirs = new PostgresUsers(
                        parsed.GetRequiredValue(postgres).FullName,
                        Path.Combine(folder, "postgres"),
                        stop
                    );
                    await new TablesRun(ours, theirs, rows).MeasureAsync(Path.Combine(folder, "users.csv"));
                }
            }
        );
    }
}
