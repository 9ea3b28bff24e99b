using System.Net;
using RaftCluster.Bench.Feeds;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Suite;

/// <summary>
/// The part of the suite that measures under load. Three nodes of each product stay up, and the load runs against one
/// product at a time.
/// </summary>
internal sealed class LoadPart(SuiteContext context, IReadOnlyList<RoundRow> wanted)
{
    private const string Part = "load";
    private readonly Rows _rows = new(context.Options.Stored, keySize: 32, valueSize: 256);

    /// <summary>Measures.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        if (wanted.Any(row => row is LoadRow))
        {
            await CeilingsAsync(stop);
        }

        var products = context.Make(Part);
        try
        {
            foreach (var product in products)
            {
                await product.StartAsync(stop);
                await product.ReadyAsync(stop);
                new ClientLoad(product.Dialect, _rows).Fill(await product.NodeAsync(Via.Leader, stop));
                await product.SettleAsync(stop);
            }

            foreach (var row in wanted)
            {
                await context.MeasureAsync([row], () => MeasureAsync(row, products, stop));
            }
        }
        finally
        {
            await context.EndAsync(Part, products);
        }
    }

    private async Task MeasureAsync(RoundRow row, IReadOnlyList<IFailoverServers> products, CancellationToken stop)
    {
        foreach (var product in products)
        {
            var node = await product.NodeAsync(row.Via, stop);
            Run(product, node, row, context.Options.WarmUp, stop);
            await product.SettleAsync(stop);
        }

        for (var repeat = 1; repeat <= context.Options.Repeats; repeat++)
        {
            foreach (var product in SuiteContext.InTurn(products, repeat))
            {
                stop.ThrowIfCancellationRequested();
                var node = await product.NodeAsync(row.Via, stop);
                int[] idle = [.. products.Where(other => other != product).SelectMany(other => other.ProcessIds)];
                await product.FlushAsync(stop);
                var before = Processor.Read(product.ProcessIds, idle);
                var round = Run(product, node, row, context.Options.Duration, stop);
                await product.SettleAsync(stop);
                var used = Processor.Read(product.ProcessIds, idle).Since(before);
                context.Add(row, SampleOf(row, product, repeat, round, used), context.Options.Repeats);
            }
        }
    }

    private static Sample SampleOf(
        RoundRow row,
        IFailoverServers product,
        int repeat,
        RoundResult round,
        Processor used
    ) =>
        new(
            row.Name,
            product.Name,
            repeat,
            row switch
            {
                LoadRow load => round.Operations * load.KeysOfRequest / round.Seconds,
                _ => round.Latency.Percentile(0.99) / 1e6,
            },
            round.Latency.Percentile(0.5) / 1e6,
            round.Latency.Percentile(0.99) / 1e6,
            round.Errors,
            round.LastError,
            round.Operations == 0 ? null : used.Servers * 1e6 / round.Operations,
            used.Others / round.Seconds
        )
        {
            Rate = round.Operations / round.Seconds,
        };

    private RoundResult Run(
        IFailoverServers product,
        IPEndPoint node,
        RoundRow row,
        TimeSpan duration,
        CancellationToken stop
    ) =>
        row switch
        {
            LoadRow load => new ClientLoad(
                load.IsGateway && product.Name == Sample.Etcd ? Dialects.EtcdJson : product.Dialect,
                _rows,
                load.Connections
            ).Run(node, load.Work, load.Clients, duration, stop),
            _ => WatchRound.Run(node, _rows, duration, stop),
        };

    /// <summary>
    /// Measures the load generator's ceiling over both protocols, with as many clients as the rows have.
    /// </summary>
    private async Task CeilingsAsync(CancellationToken stop)
    {
        foreach (
            var dialect in context.Options.EtcdProgram is null
                ? (IDialect[])[Dialects.Raft]
                : [Dialects.Raft, Dialects.EtcdGrpc]
        )
        {
            await using var servers = new CeilingServers(
                Path.Combine(context.Options.Folder, "ceiling"),
                dialect,
                _rows.ValueSize
            );
            await servers.StartAsync(stop);
            IPEndPoint node = await servers.NodeAsync(Via.Leader, stop);
            var load = new ClientLoad(dialect, _rows);
            load.Run(node, Work.GetLocal, 64, context.Options.WarmUp, stop);
            foreach (var clients in wanted.OfType<LoadRow>().Select(row => row.Clients).Distinct().Order())
            {
                var round = load.Run(node, Work.GetLocal, clients, context.Options.Duration, stop);
                context.Ceilings.Add(
                    new Ceiling(
                        dialect.Name,
                        clients,
                        round.Operations / round.Seconds,
                        round.Latency.Percentile(0.5) / 1e6,
                        round.Latency.Percentile(0.99) / 1e6
                    )
                );
                context.Say(
                    $"the load generator's own ceiling, {dialect.Name}, {clients} clients: "
                        + $"{context.Ceilings[^1].Rate:N0} requests/s"
                );
            }
        }
    }
}
