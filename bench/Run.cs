using System.Net;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Regions;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench;

/// <summary>
/// A complete benchmark run: it starts the servers, writes the rows, measures the products in turn, and reports.
/// </summary>
/// <param name="options">What to measure.</param>
internal sealed class Run(BenchOptions options)
{
    private const int ZoneMegabits = 10_000;

    /// <summary>A node goes by its quickest call within this time.</summary>
    private static readonly TimeSpan _distanceLearned = TimeSpan.FromSeconds(4);

    private readonly Rows _rows = new(options.Keys, options.KeySize, options.ValueSize);
    private readonly List<Measurement> _measurements = [];
    private readonly IDialect _etcd = options.EtcdApi == "json" ? Dialects.EtcdJson : Dialects.EtcdGrpc;

    private bool HasZones => options.RoundTrips is not [0];

    /// <summary>Measures and reports.</summary>
    /// <returns>The process's exit code: 0, or 1 when there were errors.</returns>
    public async Task<int> MeasureAsync(CancellationToken stop)
    {
        var begun = DateTimeOffset.UtcNow;
        try
        {
            if (options.Ceiling)
            {
                await CeilingAsync(stop);
            }

            await ProductsAsync(stop);
        }
        finally
        {
            if (Directory.Exists(options.Folder))
            {
                Directory.Delete(options.Folder, recursive: true);
            }
        }

        foreach (var distance in _measurements.GroupBy(measured => measured.RoundTripMilliseconds))
        {
            Console.Write(HasZones ? $"Three zones, with a round trip of {distance.Key} ms:\n\n" : "");
            Console.WriteLine(Table.Markdown(Summary.Of(distance)));
        }

        if (options.Output is { } path)
        {
            new JsonReport(
                begun,
                Environment.ProcessorCount,
                options.KeySize,
                options.ValueSize,
                options.Keys,
                options.Duration.TotalSeconds,
                _measurements
            ).Write(path);
        }

        return _measurements.Any(measured => measured.Errors > 0) ? 1 : 0;
    }

    private async Task CeilingAsync(CancellationToken stop)
    {
        IEnumerable<IDialect> dialects = options.Against switch
        {
            "raft" => [Dialects.Raft],
            "etcd" => [_etcd],
            _ => [Dialects.Raft, _etcd],
        };
        var ceilings = new List<Measurement>();
        foreach (var dialect in dialects)
        {
            // The gateway quotes values, so its responses are longer.
            var ceilingSize = dialect == Dialects.EtcdJson ? 2 * options.ValueSize : options.ValueSize;
            await using var servers = new CeilingServers(Path.Combine(options.Folder, "ceiling"), dialect, ceilingSize);
            await servers.StartAsync(stop);
            await WarmAsync(servers, Work.GetLocal, stop);
            foreach (var clients in options.Clients)
            {
                ceilings.Add(await RoundAsync(servers, Work.GetLocal, Via.Leader, clients, 1, [], stop));
            }
        }

        Console.WriteLine("The load generator's own ceiling, against a server that answers at once:");
        Console.WriteLine();
        Console.WriteLine(Table.Markdown(Summary.Of(ceilings)));
    }

    private static Links Zones(int roundTrip) =>
        new([roundTrip, roundTrip, roundTrip], ZoneMegabits, LossPerThousand: 0);

    private async Task ProductsAsync(CancellationToken stop)
    {
        await using var network = new PacketNetwork(Zones(options.RoundTrips[0]));
        if (HasZones)
        {
            await network.StartAsync(stop);
        }

        Func<int, ServerHost> hostOf = HasZones ? network.HostOf : static _ => ServerHost.Loopback;
        string[] nodeOptions = HasZones ? ["--insecure"] : [];
        var products = new List<IServers>();
        try
        {
            if (options.Against is "raft" or "both")
            {
                products.Add(
                    new RaftServers(
                        options.Program ?? Repository.Node(),
                        Path.Combine(options.Folder, "raft"),
                        nodeOptions
                    )
                    {
                        Dialect = options.Api,
                        HostOf = hostOf,
                    }
                );
            }

            products.AddRange(
                options.Beside.Select(
                    (program, at) =>
                        new RaftServers(program, Path.Combine(options.Folder, $"beside-{at + 1}"), nodeOptions)
                        {
                            Dialect = options.Api,
                            HostOf = hostOf,
                            Name = $"beside-{at + 1}",
                        }
                )
            );
            if (options.Against is "etcd" or "both")
            {
                Console.WriteLine($"etcd is version {EtcdServers.VersionOf(options.EtcdProgram)}.");
                products.Add(
                    new EtcdServers(options.EtcdProgram, Path.Combine(options.Folder, "etcd"), _etcd)
                    {
                        HostOf = hostOf,
                    }
                );
            }

            foreach (var product in products)
            {
                await product.StartAsync(stop);
                var node = await product.NodeAsync(Via.Leader, stop);
                new ClientLoad(product.Dialect, _rows).Fill(node);
                foreach (var work in options.Works)
                {
                    await WarmAsync(product, work, stop);
                }
            }

            foreach (var roundTrip in options.RoundTrips)
            {
                network.Links = Zones(roundTrip);
                await Task.Delay(HasZones ? _distanceLearned : TimeSpan.Zero, stop);
                for (var repeat = 1; repeat <= options.Repeats; repeat++)
                {
                    await RepeatAsync(products, roundTrip, repeat, stop);
                }
            }
        }
        finally
        {
            foreach (var product in products)
            {
                await product.DisposeAsync();
            }
        }
    }

    private async Task RepeatAsync(List<IServers> products, int roundTrip, int repeat, CancellationToken stop)
    {
        foreach (var work in options.Works)
        {
            foreach (var via in options.Vias)
            {
                foreach (var clients in options.Clients)
                {
                    // Alternate the order, because a later round may find a warmer or fuller machine.
                    foreach (var product in repeat % 2 == 1 ? products : Enumerable.Reverse(products))
                    {
                        var idle = products.Where(other => other != product).SelectMany(other => other.ProcessIds);
                        var measured = await RoundAsync(product, work, via, clients, repeat, [.. idle], stop);
                        _measurements.Add(measured with { RoundTripMilliseconds = roundTrip });
                        Console.Error.WriteLine(
                            $"{repeat}/{options.Repeats} {product.Name} {measured.Work} via {measured.Via} {clients} "
                                + $"clients: {measured.OperationsPerSecond:N0}/s, {measured.Errors} errors"
                        );
                    }
                }
            }
        }
    }

    private async Task WarmAsync(IServers servers, Work work, CancellationToken stop)
    {
        var node = await servers.NodeAsync(Via.Leader, stop);
        Load(servers, node, work, options.Clients.Max(), options.WarmUp, stop);
        await servers.SettleAsync(stop);
    }

    private async Task<Measurement> RoundAsync(
        IServers servers,
        Work work,
        Via via,
        int clients,
        int repeat,
        int[] idle,
        CancellationToken stop
    )
    {
        stop.ThrowIfCancellationRequested();
        var node = await servers.NodeAsync(via, stop);
        await servers.FlushAsync(stop);
        var before = Processor.Read(servers.ProcessIds, idle);
        var round = Load(servers, node, work, clients, options.Duration, stop);
        await servers.SettleAsync(stop);
        var used = Processor.Read(servers.ProcessIds, idle).Since(before);
        return Measurement.Of(servers, work, via, clients, repeat, round, used);
    }

    private RoundResult Load(
        IServers servers,
        IPEndPoint node,
        Work work,
        int clients,
        TimeSpan duration,
        CancellationToken stop
    ) => new ClientLoad(servers.Dialect, _rows, options.Connections).Run(node, work, clients, duration, stop);
}
