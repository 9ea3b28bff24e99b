using System.Diagnostics;
using System.Net;
using System.Text.Json;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Archive;

/// <summary>Measures what an archive costs the writes, and how the cost of a restore grows with the segments.</summary>
/// <param name="program">The node.</param>
/// <param name="folder">Where data and logs go; removed afterwards.</param>
internal sealed class ArchiveRun(string program, string folder)
{
    private const int Clients = 64;
    private const int RowCount = 10_000;

    // Nothing is decrypted, so no private key is needed.
    private const string Recipient = "age1x6uek99k6cs0gdygtf7dr6qvdkf94xduj7n6vwypt20z0kl3caas84zxlh";

    /// <summary>How many segments the larger restore has. The smaller one has a tenth.</summary>
    public required int Segments { get; init; }

    /// <summary>How many of the three nodes archive.</summary>
    public required int Archivers { get; init; }

    /// <summary>How many rounds of puts each cluster gets.</summary>
    public required int Repeats { get; init; }

    /// <summary>How long a round lasts.</summary>
    public required TimeSpan Duration { get; init; }

    private string Buckets => Path.Combine(folder, "buckets");

    /// <summary>Measures, and prints each figure beside its target.</summary>
    /// <returns>The exit code 0.</returns>
    /// <exception cref="IOException">A server, a request or a restore failed.</exception>
    public async Task<int> MeasureAsync(CancellationToken stop)
    {
        Directory.CreateDirectory(Path.Combine(Buckets, "puts"));
        try
        {
            await MeasurePutsAsync(stop);
            await MeasureRestoresAsync(stop);
            return 0;
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    /// <summary>The first nodes archive, so they must follow. A transfer can time out just after a start.</summary>
    private static Task<string> MakeLastNodeLeadAsync(RaftServers servers, CancellationToken stop) =>
        Until.AnsweredAsync(
            "the last node leads",
            [],
            async () =>
            {
                try
                {
                    await servers.TransferAsync(servers.Count - 1, stop);
                    return "leads";
                }
                catch (IOException)
                {
                    return null;
                }
            },
            stop
        );

    /// <summary>Waits until a node's archive has the leader's revision.</summary>
    private static async Task CatchUpAsync(RaftServers servers, int archiver, IPEndPoint leader, CancellationToken stop)
    {
        using var http = new HttpClient();
        async Task<JsonElement> StatusAsync(IPEndPoint node) =>
            JsonElement.Parse(await http.GetStringAsync(new Uri($"http://{node}/v1/cluster"), stop));

        var revision = (await StatusAsync(leader)).GetProperty("revision").GetInt64();
        await Until.AnsweredAsync(
            $"the archive reaches revision {revision}",
            [servers.Process(archiver)],
            async () =>
            {
                var backup = (await StatusAsync(servers.Nodes[archiver])).GetProperty("backup");
                if (backup.GetProperty("error").GetString() is { } error)
                {
                    throw new IOException($"the archive fails: {error}");
                }

                return backup.TryGetProperty("archivedRevision", out var archived) && archived.GetInt64() >= revision
                    ? "reached"
                    : null;
            },
            stop
        );
    }

    /// <summary>Two clusters take turns, so that a drift of the machine's speed affects both.</summary>
    private async Task MeasurePutsAsync(CancellationToken stop)
    {
        var recipients = Path.Combine(folder, "recipients");
        await File.WriteAllTextAsync(recipients, Recipient, stop);
        await using var bucket = await FolderBucket.StartAsync(Buckets, stop);
        string[] options = ["--backup-url", "s3://puts/bench", "--archive-every", "1s", .. bucket.Options];
        await using var plain = new RaftServers(program, Path.Combine(folder, "plain"));
        await using var archiving = new RaftServers(program, Path.Combine(folder, "archiving"))
        {
            OptionsOf = number => number < Archivers ? [.. options, "--backup-recipients", recipients] : [],
        };
        var load = new ClientLoad(plain.Dialect, new Rows(RowCount, keySize: 32, valueSize: 256));
        var rates = new Dictionary<RaftServers, List<double>> { [plain] = [], [archiving] = [] };
        foreach (var servers in rates.Keys)
        {
            await servers.StartAsync(stop);
            await MakeLastNodeLeadAsync(servers, stop);
        }

        // Round 0 warms up.
        for (var round = 0; round <= Repeats; round++)
        {
            foreach (var (servers, measured) in rates)
            {
                var leader = await servers.NodeAsync(Via.Leader, stop);
                var result = load.Run(leader, Work.Put, Clients, Duration, stop);
                if (result.Errors > 0)
                {
                    throw new IOException($"{result.Errors} puts failed: {result.LastError}");
                }

                measured.Add(result.Operations / result.Seconds);
                for (var node = 0; servers == archiving && node < Archivers; node++)
                {
                    await CatchUpAsync(servers, node, leader, stop);
                }
            }
        }

        var without = Statistics.Median(rates[plain].Skip(1));
        var with = Statistics.Median(rates[archiving].Skip(1));
        Console.WriteLine($"puts a second without an archive: {without:N0}");
        Console.WriteLine($"with {Archivers} of 3 nodes archiving: {with:N0}, or {with / without:P0} (target: 90 %)");
    }

    private async Task MeasureRestoresAsync(CancellationToken stop)
    {
        await using var source = new RaftServers(program, Path.Combine(folder, "source")) { Count = 1 };
        await source.StartAsync(stop);
        var node = await source.NodeAsync(Via.Leader, stop);
        var load = new ClientLoad(source.Dialect, new Rows(RowCount, keySize: 32, valueSize: 64));
        using var archive = new ArchiveBuilder(node, Path.Combine(Buckets, "restore", "bench"));
        await archive.AddAsync(stop);
        var seconds = new List<double>();
        for (var count = 1; count <= Segments; count++)
        {
            const int Keys = WorkNames.TransactionKeys;
            var first = count * Keys % RowCount;
            load.Write(node, Work.Transaction, clients: 1, first, first + Keys, Keys);
            await archive.AddAsync(stop);
            if (count == Segments / 10 || count == Segments)
            {
                var (time, peak) = await RestoreAsync(archive.Revision, stop);
                seconds.Add(time.TotalSeconds);
                Console.WriteLine(
                    $"restore of {count:N0} segments, {archive.Bytes >> 20} MiB: {time.TotalSeconds:N1} s, "
                        + $"{peak >> 20} MiB of memory (target: 512)"
                );
            }
        }

        Console.WriteLine($"ten times the segments take {seconds[1] / seconds[0]:N1} times as long (target: 12)");
    }

    private async Task<(TimeSpan Time, long PeakBytes)> RestoreAsync(long? revision, CancellationToken stop)
    {
        await using var bucket = await FolderBucket.StartAsync(Buckets, stop);
        var data = Path.Combine(folder, $"restored-{revision}");
        string[] command =
        [
            .. RaftServers.IsAssembly(program) ? ["dotnet"] : Array.Empty<string>(),
            program,
            .. $"backup restore s3://restore/bench --to-revision {revision} --node r1 --data".Split(' '),
            data,
            .. bucket.Options,
        ];
        await using var restore = ServerProcess.Start(command[0], command[1..], $"{data}.log");
        var ended = restore.WaitForExitAsync(stop);
        var peak = 0L;
        while (await Task.WhenAny(ended, Task.Delay(10, stop)) != ended)
        {
            peak = Memory.Peak(restore.Id) ?? peak;
        }

        await ended;
        return restore.ExitCode == 0
            ? (Stopwatch.GetElapsedTime(restore.Started), peak)
            : throw new IOException($"the restore failed: {await File.ReadAllTextAsync($"{data}.log", stop)}");
    }
}
