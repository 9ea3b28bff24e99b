using System.Diagnostics;
using System.Globalization;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Sites;
using RaftCluster.Chaos.Workloads;
using Spectre.Console;
using static RaftCluster.Chaos.Archive.ArchiveHistory;

namespace RaftCluster.Chaos.Archive;

/// <summary>
/// A cluster archives to a bucket while its nodes and the bucket's server are killed. Then all disks are wiped, and
/// random moments are restored from the bucket.
/// </summary>
internal sealed class ArchiveRun(IAnsiConsole console, RunOptions options, CancellationToken stop)
{
    private const int Moments = 10;

    // A key pair from age-keygen that protects nothing else.
    private const string PublicKey = "age1x6uek99k6cs0gdygtf7dr6qvdkf94xduj7n6vwypt20z0kl3caas84zxlh";
    private const string PrivateKey = "AGE-SECRET-KEY-14NSSDWPD2UYPYV2HQNT6CNS78HX7R3HEDC80YQQ3YS3NNL3DS3MSU4V2D2";

    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(2);

    private readonly Random _random = new(options.Seed);
    private readonly ArchiveHistory _history = new();

    private string Identity => Path.Combine(options.Folder, "key.txt");

    private string Recipients => Path.Combine(options.Folder, "recipients");

    /// <summary>Runs it, and lists the violations.</summary>
    /// <exception cref="HarnessException">The run could not be checked.</exception>
    public async Task<IReadOnlyList<Violation>> RunAsync(IReadOnlyList<Fault> faults)
    {
        await File.WriteAllTextAsync(Identity, PrivateKey, stop);
        await File.WriteAllTextAsync(Recipients, PublicKey, stop);
        await using var bucket = new BucketServer(options.Folder);
        await bucket.StartAsync();
        string[] archiving =
        [
            .. $"--backup-url {BucketServer.Url} --archive-every 1s".Split(' '),
            .. "--backup-every 15s --backup-increments 2 --backup-keep 10000".Split(' '),
            "--backup-recipients",
            Recipients,
            .. bucket.Options,
        ];
        await using var cluster = await StartSiteAsync("s1", options.Nodes, faults, archiving);
        var (start, broken) = await WriteAsync(cluster, bucket, faults);
        if (broken.Count > 0)
        {
            return broken;
        }

        console.WriteLine("all disks are wiped");
        await cluster.DestroyAsync();
        foreach (var data in cluster.Run.Group.All.Select(cluster.Run.Group.DataOf).Where(Directory.Exists))
        {
            Directory.Delete(data, recursive: true);
        }

        // Half of the restore times are the exact time of a change, where an error of one revision is certain to show.
        var times = _history.Feed.Select(static change => change.At).Where(at => at >= start).ToArray();
        var moments = Enumerable
            .Range(0, Moments)
            .Select(number =>
                number % 2 == 0
                    ? times[_random.Next(times.Length)]
                    : start.AddMilliseconds(_random.NextInt64((long)(times[^1] - start).TotalMilliseconds))
            );
        foreach (var moment in moments.Order().Append(DateTimeOffset.MaxValue))
        {
            stop.ThrowIfCancellationRequested();
            broken.AddRange(await RestoreAsync(cluster, bucket, moment));
        }

        await bucket.KillAsync();
        return [.. broken, .. ClearFiles(bucket)];
    }

    private static IEnumerable<Violation> ClearFiles(BucketServer bucket) =>
        bucket.FilesWith([.. "age-encryption.org/v1"u8]).Count == 0
            ? [new(Promise.BackupsAreEncrypted, "the files of the bucket's server", "headers of age", "none")]
            : bucket
                .FilesWith([.. "RAFTBKUP"u8])
                .Select(static file => new Violation(Promise.BackupsAreEncrypted, file, "no clear backup", "one"));

    /// <summary>Waits until a node reports that the archive has the cluster's current revision.</summary>
    private static async Task<bool> CatchUpAsync(Site cluster)
    {
        var revision = await cluster.RevisionAsync();
        return await Until.IsAsync(
            _timeout,
            async () =>
                (await cluster.InsistAsync("GET", "/v1/cluster")).TryGetProperty("backup", out var backup)
                && backup.TryGetProperty("archivedRevision", out var archived)
                && archived.GetInt64() >= revision
        );
    }

    private static async Task<RestoredState> ReadAsync(Site restored, ArchiveCheck check)
    {
        var rows = new Dictionary<(string, string), string>();
        foreach (var table in (string[])[OrdinaryTable, SharedTable, LeaderlessTable])
        {
            for (string? next = ""; next is not null; )
            {
                var after = next.Length == 0 ? "" : $"&after={Uri.EscapeDataString(next)}";
                var page = await restored.InsistAsync("GET", $"/v1/tables/{table}/rows?limit=1000{after}");
                foreach (var row in page.GetProperty("items").EnumerateArray())
                {
                    rows[(table, row.GetProperty("key").GetString()!)] = row.GetProperty("value")
                        .GetProperty("v")
                        .GetString()!;
                }

                next = page.TryGetProperty("next", out var token) ? token.GetString() : null;
            }
        }

        var state = (await restored.InsistAsync("GET", ArchiveLoad.Subscription)).GetProperty("state").GetString()!;
        var events = new HashSet<(string, long)>();
        if (state == "paused")
        {
            _ = await restored.InsistAsync("POST", $"{ArchiveLoad.Subscription}/resume");
            _ = await Until.IsAsync(
                _timeout / 4,
                async () =>
                    await ArchiveLoad.WorkAsync(restored, 1000, events.Add) == 0
                    && events.IsSupersetOf(check.OwedEvents)
            );
        }

        return new RestoredState(rows, state, events);
    }

    private async Task<Site> StartSiteAsync(string name, int nodes, IReadOnlyList<Fault> faults, string[] nodeOptions)
    {
        var siteOptions = options with
        {
            Nodes = nodes,
            Folder = Directory.CreateDirectory(Path.Combine(options.Folder, name)).FullName,
            NodeOptions = ["--site", name],
        };
        var record = new RunRecord
        {
            At = DateTimeOffset.UtcNow,
            Command = Environment.CommandLine,
            Seed = options.Seed,
            Nodes = [.. Enumerable.Range(1, nodes).Select(static node => $"n{node}")],
        };

        // Restored nodes get the site's options alone, so they add no histories to the bucket.
        var first = siteOptions with
        {
            NodeOptions = [.. siteOptions.NodeOptions, .. nodeOptions],
        };
        var run = await ChaosRun.CreateAsync(first, record, faults, NodeProgram.Find(options.Program), stop);
        foreach (var node in run.Group.Nodes)
        {
            node.Start();
        }

        return new Site(name, run, siteOptions) { IsAlone = true };
    }

    /// <summary>Runs the clients under faults, and completes the history.</summary>
    /// <returns>The first moment that the archive must have, and the violations so far.</returns>
    private async Task<(DateTimeOffset Start, List<Violation> Broken)> WriteAsync(
        Site cluster,
        BucketServer bucket,
        IReadOnlyList<Fault> faults
    )
    {
        await using var partner = await StartSiteAsync("s2", nodes: 1, [], []);
        using var links = new SiteLinks([cluster, partner]);
        var load = new ArchiveLoad(cluster, partner, _history);
        await load.PrepareAsync(links);
        if (!await CatchUpAsync(cluster))
        {
            throw new HarnessException($"the archive did not start: {await cluster.InsistAsync("GET", "/v1/cluster")}");
        }

        console.WriteLine("faults");
        var start = DateTimeOffset.FromUnixTimeSeconds(DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 1);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        using var ledger = new LedgerClient(cluster.Run.Context.World, new Random(_random.Next()), 1);

        // Some faults wait for writes of the ledger.
        var clients = Task.WhenAll(load.RunAsync(end.Token), ledger.RunAsync(end.Token));
        try
        {
            await Task.WhenAll(
                cluster.Run.Injector.RunAsync(Schedule.Of(faults, options.Time, _random), options.Time),
                KillBucketAsync(bucket, new Random(_random.Next()))
            );
        }
        finally
        {
            await end.CancelAsync();
            await clients;
        }

        // Requests without a response, and the partner's last rows, get time to arrive before the feed is read.
        await partner.DestroyAsync();
        await Task.Delay(Site.TimeLimit, stop);
        await load.ReadFeedAsync();
        Report(cluster, start);
        List<Violation> broken = [.. cluster.Run.Violations, .. ArchiveCheck.CheckFeed(_history)];
        if (!await CatchUpAsync(cluster))
        {
            var status = (await cluster.InsistAsync("GET", "/v1/cluster")).GetProperty("backup").GetRawText();
            broken.Add(new(Promise.RecoveryIsBounded, "the archive", $"all revisions within {_timeout}", status));
        }

        return (start, broken);
    }

    private async Task KillBucketAsync(BucketServer bucket, Random random)
    {
        var kills = 0;
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < options.Time; kills++)
        {
            await Task.Delay(random.Next(5_000, 15_000), stop);
            await bucket.KillAsync();
            await Task.Delay(random.Next(3_000), stop);
            await bucket.StartAsync();
        }

        console.WriteLine($"  kills of the bucket's server: {kills}");
    }

    private void Report(Site cluster, DateTimeOffset start)
    {
        static string Tally(IEnumerable<string> names) =>
            string.Join(", ", names.CountBy(static name => name).Select(static each => $"{each.Key} {each.Value}"));

        var faults = cluster.Run.Journal.Records.OfType<FaultRecord>().Where(static f => f.Effect == Effect.Installed);
        var tables = _history.Writes.Where(static write => write.Fate == Fate.Done).Select(static write => write.Table);
        console.WriteLine($"  faults of the cluster: {Tally(faults.Select(static fault => fault.Fault))}");
        console.WriteLine($"  acknowledged writes: {Tally(tables)}; settled events: {_history.Settled.Count}");
        if (tables.Distinct().Count() < 3 || _history.Settled.IsEmpty || _history.Feed[^1].At <= start)
        {
            throw new HarnessException("too little happened to prove anything");
        }
    }

    /// <summary>Restores a moment and checks it. <see cref="DateTimeOffset.MaxValue"/> names no target.</summary>
    private async Task<List<Violation>> RestoreAsync(Site cluster, BucketServer bucket, DateTimeOffset moment)
    {
        var time = moment.ToString("yyyy-MM-dd'T'HH:mm:ss.fffzzz", CultureInfo.InvariantCulture);
        string[] target = moment == DateTimeOffset.MaxValue ? [] : ["--to-time", time];
        var name = target is [] ? "the newest revision" : time;
        try
        {
            await cluster.RestoreFromAsync([BucketServer.Url, .. bucket.Options, "--identity", Identity, .. target]);
        }
        catch (HarnessException failure)
        {
            return [new(Promise.BackupsRestore, name, "a restore that succeeds", failure.Message)];
        }

        var check = new ArchiveCheck(_history, moment);
        var restored = await ReadAsync(cluster, check);
        await cluster.DestroyAsync();
        var broken = check.Check(restored).ToList();
        var leaderless = restored.Rows.Keys.Count(static row => row.Table == LeaderlessTable);
        console.WriteLine(
            $"  {name}: {restored.Rows.Count - leaderless} rows, {leaderless} without a leader, "
                + $"{restored.Events.Count} events, {broken.Count} violations {broken.FirstOrDefault()}"
        );
        return broken;
    }
}
