using System.CommandLine;
using RaftCluster.Bench.Failover;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench;

/// <content>The commands that measure failovers and unnecessary elections.</content>
internal static partial class BenchCommand
{
    private static Command Gaps()
    {
        var against = Against();
        var ofDisks = string.Join(", ", DiskLoss.All.Select(loss => loss.Name));
        var known = $"kill, stop, transfer, freeze, freeze-follower, {ofDisks}";
        var losses = List<object>(
            "--loss",
            $"{known}.",
            "kill,stop,transfer",
            name =>
                name switch
                {
                    "kill" => Loss.Kill,
                    "stop" => Loss.Stop,
                    "transfer" => Loss.Transfer,
                    "freeze" => Loss.Freeze,
                    "freeze-follower" => Loss.FreezeFollower,
                    _ => DiskLoss.All.FirstOrDefault(loss => loss.Name == name)
                        ?? throw new FormatException($"a leader can't be lost by '{name}': {known}"),
                }
        );
        var repeat = Number("--repeat", "How often each.", 20, 1, 1_000);
        var every = Number("--every", "Milliseconds between two writes.", 2, 1, 1_000);
        var (folder, program) = RecoveryOptions();
        var (etcd, nodeOptions) = (Etcd(), NodeOptions());
        var command = new Command("gaps", "Measures for how long clients wait when the leader goes or a disk hangs.")
        {
            against,
            losses,
            repeat,
            every,
            folder,
            program,
            etcd,
            nodeOptions,
        };
        command.SetAction(
            (parsed, stop) =>
            {
                var make = Products(
                    parsed.GetValue(program),
                    parsed.GetRequiredValue(etcd),
                    parsed.GetRequiredValue(folder),
                    Split(parsed.GetValue(nodeOptions))
                );
                return OrOneLineAsync(WithProductsAsync(parsed.GetRequiredValue(against), make, MeasureAsync));

                async Task<int> MeasureAsync(IReadOnlyList<IFailoverServers> products)
                {
                    var (chosen, repeats) = (parsed.GetRequiredValue(losses), parsed.GetValue(repeat));
                    if (chosen.OfType<DiskLoss>().ToList() is [_, ..] disks)
                    {
                        var makers = products.Select(product => product is EtcdServers ? make.Etcd : make.Raft);
                        await new DiskGapRun([.. makers], make.Folder, repeats).MeasureAsync(disks, stop);
                    }

                    var pause = TimeSpan.FromMilliseconds(parsed.GetValue(every));
                    return chosen.OfType<Loss>().ToList() is [_, ..] others
                        ? await new GapRun(products, others, repeats, pause).MeasureAsync(stop)
                        : 0;
                }
            }
        );
        return command;
    }

    private static Command Elections()
    {
        var against = Against();
        var duration = Span("--duration", "For how long each product is watched.", "60s");
        var clients = Number("--clients", "How many clients write.", 64, 0, 4_096);
        var hogs = Number("--hogs", "How many threads compute for nothing meanwhile.", 4, 0, 64);
        var (folder, program) = RecoveryOptions();
        var (etcd, nodeOptions) = (Etcd(), NodeOptions());
        var command = new Command("elections", "Counts the elections of a busy machine on which no node fails.")
        {
            against,
            duration,
            clients,
            hogs,
            folder,
            program,
            etcd,
            nodeOptions,
        };
        command.SetAction(
            (parsed, stop) =>
                OrOneLineAsync(
                    WithProductsAsync(
                        parsed.GetRequiredValue(against),
                        Products(
                            parsed.GetValue(program),
                            parsed.GetRequiredValue(etcd),
                            parsed.GetRequiredValue(folder),
                            Split(parsed.GetValue(nodeOptions))
                        ),
                        async products =>
                        {
                            foreach (var product in products)
                            {
                                await new ElectionRun(
                                    product,
                                    parsed.GetValue(clients),
                                    parsed.GetValue(hogs),
                                    parsed.GetValue(duration)
                                ).MeasureAsync(stop);
                                await product.DisposeAsync();
                            }

                            return 0;
                        }
                    )
                )
        );
        return command;
    }

    private static Option<string> Against()
    {
        var against = new Option<string>("--against")
        {
            Description = "The products.",
            DefaultValueFactory = _ => "both",
        };
        against.AcceptOnlyFromAmong("raft", "etcd", "both");
        return against;
    }

    private static Option<string> Etcd() =>
        new("--etcd") { Description = "The etcd program.", DefaultValueFactory = _ => "etcd" };

    private static Option<string?> NodeOptions() =>
        new("--node-options")
        {
            Description = "Further options of this product's nodes, such as '--election-timeout 300ms'.",
        };

    private static string[] Split(string? options) => options?.Split(' ', StringSplitOptions.RemoveEmptyEntries) ?? [];

    private static (Func<IFailoverServers> Raft, Func<IFailoverServers> Etcd, string Folder) Products(
        string? program,
        string etcd,
        string folder,
        string[] nodeOptions
    )
    {
        var data = DataFolderIn(folder);
        return (
            () => new RaftServers(program ?? Repository.Node(), Path.Combine(data, "raft"), nodeOptions),
            () => new EtcdServers(etcd, Path.Combine(data, "etcd"), Dialects.EtcdGrpc),
            data
        );
    }

    private static async Task<int> WithProductsAsync(
        string against,
        (Func<IFailoverServers> Raft, Func<IFailoverServers> Etcd, string Folder) make,
        Func<IReadOnlyList<IFailoverServers>, Task<int>> measure
    )
    {
        var products = new List<IFailoverServers>();
        try
        {
            if (against is "raft" or "both")
            {
                products.Add(make.Raft());
            }

            if (against is "etcd" or "both")
            {
                products.Add(make.Etcd());
            }

            return await measure(products);
        }
        finally
        {
            foreach (var product in products)
            {
                await product.DisposeAsync();
            }

            if (Directory.Exists(make.Folder))
            {
                Directory.Delete(make.Folder, recursive: true);
            }
        }
    }
}
