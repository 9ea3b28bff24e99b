using System.CommandLine;
using RaftCluster.Bench.Sites;

namespace RaftCluster.Bench;

/// <content>Replication between two sites.</content>
internal static partial class BenchCommand
{
    private static Command BetweenSites()
    {
        var nodes = List(
            "--nodes",
            "Numbers of nodes in each site of this product.",
            "1,3",
            name => Number(name, 1, 7)
        );
        var clients = Number("--clients", "How many writes are under way.", 64, 1, 256);
        var rows = Number(
            "--rows",
            "How many rows are imported and copied; a tenth of them for pouchdb-server.",
            200_000,
            1_000,
            100_000_000
        );
        var duration = Span("--duration", "How long the clients write.", "10s");
        var warmUp = Span("--warmup", "How long they write before that.", "5s");
        var pouch = new Option<FileInfo>("--pouchdb")
        {
            Description = "Also measures this program of pouchdb-server.",
        }.AcceptExistingOnly();
        var postgres = new Option<DirectoryInfo>("--postgres")
        {
            Description = "Also measures pglogical, with PostgreSQL's programs in this folder.",
        }.AcceptExistingOnly();
        var (folder, program) = RecoveryOptions();
        var command = new Command("sites", "Measures how fast a shared table's rows get to another site.")
        {
            nodes,
            clients,
            rows,
            duration,
            warmUp,
            pouch,
            postgres,
            folder,
            program,
        };
        command.SetAction(
            (parsed, stop) =>
                OrOneLineAsync(async () =>
                {
                    var data = DataFolderIn(parsed.GetRequiredValue(folder));
                    Console.WriteLine(SitesRun.Head);
                    foreach (var pair in Pairs(parsed, data))
                    {
                        Directory.CreateDirectory(data);
                        try
                        {
                            Console.WriteLine(
                                await new SitesRun(pair, parsed.GetValue(clients), stop).MeasureAsync(
                                    parsed.GetValue(rows) / (pair is PouchSites ? 10 : 1),
                                    parsed.GetValue(warmUp),
                                    parsed.GetValue(duration)
                                )
                            );
                        }
                        finally
                        {
                            await pair.DisposeAsync();
                            Directory.Delete(data, recursive: true);
                        }
                    }

                    return 0;
                })
        );
        return command;

        IEnumerable<ISitePair> Pairs(ParseResult parsed, string data)
        {
            foreach (var count in parsed.GetRequiredValue(nodes))
            {
                yield return new RaftSites(parsed.GetValue(program) ?? Repository.Node(), data, count);
            }

            if (parsed.GetValue(pouch) is { } server)
            {
                yield return new PouchSites(server.FullName, data);
            }

            if (parsed.GetValue(postgres) is { } programs)
            {
                yield return new PostgresSites(programs.FullName, data, syncs: true);
                yield return new PostgresSites(programs.FullName, data, syncs: false);
            }
        }
    }
}
