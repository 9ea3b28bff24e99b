using System.CommandLine;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Subscriptions;

namespace RaftCluster.Bench;

/// <content>Webhooks.</content>
internal static partial class BenchCommand
{
    private static Command Webhooks()
    {
        var nodes = Number("--nodes", "How many nodes.", 3, 1, 7);
        var clients = Number("--clients", "How many puts are under way beside the pushes.", 64, 1, 256);
        var rows = Number(
            "--rows",
            "How many events the backlog has; a fifth of them are pushed singly.",
            200_000,
            1_000,
            100_000_000
        );
        var duration = Span("--duration", "How long each round of puts lasts.", "4s");
        var command = new Command("webhooks", "Measures how fast a subscription pushes, and what that costs writers.")
        {
            nodes,
            clients,
            rows,
            duration,
        };
        return WithNode(
            command,
            async (parsed, node, data, stop) =>
            {
                await using var receiver = await CountingReceiver.StartAsync(stop);
                await using var servers = new RaftServers(node, data, "--webhook-allow", "127.0.0.1")
                {
                    Count = parsed.GetValue(nodes),
                };
                await servers.StartAsync(stop);
                using var run = new WebhooksRun(
                    servers,
                    await servers.NodeAsync(Load.Via.Leader, stop),
                    receiver,
                    stop
                );
                await run.MeasureAsync(parsed.GetValue(rows), parsed.GetValue(clients), parsed.GetValue(duration));
            }
        );
    }
}
