using System.CommandLine;
using RaftCluster.Bench.Leaderless;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench;

/// <content>A placed table in a cluster that grows.</content>
internal static partial class BenchCommand
{
    private static Command Spread()
    {
        var nodes = Number("--nodes", "To how many nodes the cluster grows.", 9, 4, 64);
        var keys = Number("--keys", "How many rows the table has.", 30_000, 1, 100_000_000);
        var clients = Number("--clients", "How many clients write through each node.", 64, 1, 1_000);
        var duration = Span("--duration", "How long they write in each of five rounds.", "4s");
        var (folder, program) = RecoveryOptions();
        var command = new Command("spread", "Measures balance, joins and the cost of a put as a placed table grows.")
        {
            nodes,
            keys,
            clients,
            duration,
            folder,
            program,
        };

        // All nodes share this machine's processors, and an election would count as the cost of puts.
        string[] options = ["--election-timeout", "5s"];
        command.SetAction(
            (parsed, stop) =>
                OrOneLineAsync(
                    WithProductsAsync(
                        "raft",
                        Products(parsed.GetValue(program), etcd: "", parsed.GetRequiredValue(folder), options),
                        async products =>
                        {
                            await using var run = new SpreadRun(
                                (RaftServers)products[0],
                                parsed.GetValue(keys),
                                parsed.GetValue(clients),
                                parsed.GetValue(duration)
                            );
                            return await run.MeasureAsync(parsed.GetValue(nodes), stop);
                        }
                    )
                )
        );
        return command;
    }
}
