using System.CommandLine;
using System.Globalization;
using RaftCluster.Bench.Regions;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench;

/// <content>One cluster across three regions.</content>
internal static partial class BenchCommand
{
    /// <summary>etcd keeps 5,000 entries behind a snapshot, so a follower must lack more rows than that.</summary>
    private const int LeastBehindForSnapshot = 24;

    private static Command Regions()
    {
        var roundTrips = List(
            "--round-trips",
            "Milliseconds between the leader and the second node, the leader and the third, and those two.",
            "80,150,150",
            text => Number(text, 0, 2_000)
        );
        var rate = Number("--rate", "Mbit/s in each direction of each link.", 100, 1, 1_000);
        var loss = Number("--loss", "How many packets of a thousand are lost.", 0, 0, 200);
        var clients = Number("--clients", "How many clients write and read at each node.", 4, 1, 256);
        var duration = Span("--duration", "How long they do.", "20s");
        var behind = Number("--behind", "How many MiB the third node must catch up; 0 to skip that.", 24, 0, 4_096);
        var snapshot = new Option<bool>("--snapshot") { Description = "Keep little log, so that it needs a snapshot." };
        var against = new Option<string>("--against")
        {
            Description = "The products.",
            DefaultValueFactory = _ => "both",
        }.AcceptOnlyFromAmong("raft", "etcd", "both");
        var etcd = new Option<string>("--etcd")
        {
            Description = "The etcd program.",
            DefaultValueFactory = _ => "etcd",
        };
        var (folder, program) = RecoveryOptions();
        var command = new Command("regions", "Measures calls across long links, beside the least possible times.")
        {
            roundTrips,
            rate,
            loss,
            clients,
            duration,
            behind,
            snapshot,
            against,
            etcd,
            folder,
            program,
        };
        command.SetAction((parsed, stop) => OrOneLineAsync(() => RunAsync(parsed, stop)));
        return command;

        async Task<int> RunAsync(ParseResult parsed, CancellationToken stop)
        {
            var links = new Links(parsed.GetRequiredValue(roundTrips), parsed.GetValue(rate), parsed.GetValue(loss));
            if (links.RoundTrips.Count != Links.Nodes)
            {
                throw new IOException("--round-trips takes three numbers, such as 80,150,150");
            }

            if (parsed.GetValue(snapshot) && parsed.GetValue(behind) < LeastBehindForSnapshot)
            {
                throw new IOException($"--snapshot needs --behind {LeastBehindForSnapshot} or more");
            }

            if (parsed.GetValue(against) != "raft" && !Programs.IsThere(parsed.GetRequiredValue(etcd)))
            {
                throw new IOException("there is no etcd: name it with --etcd, or use --against raft");
            }

            await using var network = new PacketNetwork(links);
            await network.StartAsync(stop);
            var data = DataFolderIn(parsed.GetRequiredValue(folder));
            var runs = new List<RegionsRun>();
            foreach (var servers in Products(parsed, network, data))
            {
                Directory.CreateDirectory(data);
                using var run = new RegionsRun(servers, network, links, stop);
                try
                {
                    await run.MeasureAsync(
                        parsed.GetValue(clients),
                        parsed.GetValue(duration),
                        (long)parsed.GetValue(behind) << 20
                    );
                    runs.Add(run);
                }
                finally
                {
                    await servers.DisposeAsync();
                    Directory.Delete(data, recursive: true);
                }
            }

            PrintRegions(runs);
            return 0;
        }

        IEnumerable<IFailoverServers> Products(ParseResult parsed, PacketNetwork network, string data)
        {
            var keepsLittleLog = parsed.GetValue(snapshot);
            if (parsed.GetValue(against) != "etcd")
            {
                string[] options = keepsLittleLog ? ["--snapshot-log", "8MiB", "--keep-log", "0"] : [];
                yield return new RaftServers(
                    parsed.GetValue(program) ?? Repository.Node(),
                    data,
                    ["--insecure", .. options]
                )
                {
                    HostOf = network.HostOf,
                };
            }

            if (parsed.GetValue(against) != "raft")
            {
                yield return new EtcdServers(parsed.GetRequiredValue(etcd), data, Dialects.EtcdJson)
                {
                    HostOf = network.HostOf,
                    Options = keepsLittleLog ? ["--snapshot-count", "200"] : [],
                };
            }
        }
    }

    private static void PrintRegions(List<RegionsRun> runs)
    {
        var heads = runs.Select(run => $"| {run.Product}: p50 ms | of least | p99 ms | errors ");
        Console.WriteLine($"| call | at | least ms {string.Concat(heads)}|");
        Console.WriteLine($"|---|---|--:{string.Concat(Enumerable.Repeat("|--:", 4 * runs.Count))}|");
        var calls = runs.SelectMany(run => run.Calls).Distinct();
        foreach (var call in calls.OrderBy(call => call.Name, StringComparer.Ordinal).ThenBy(call => call.Node))
        {
            var at = call.Node == 0 ? "leader" : $"node {call.Node + 1}";
            var cells = string.Concat(runs.Select(run => run.CellsOf(call)));
            Console.WriteLine(
                string.Create(CultureInfo.InvariantCulture, $"| {call.Name} | {at} | {call.Least:N0} {cells}|")
            );
        }

        Console.WriteLine();
        foreach (var run in runs)
        {
            var moved = run.HasLeaderMoved ? "; the leader has moved, so its times are not comparable" : "";
            Console.WriteLine($"{run.Product}: {run.Elections} elections{moved}");
        }
    }
}
