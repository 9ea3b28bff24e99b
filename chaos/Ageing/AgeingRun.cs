using System.Diagnostics;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Workloads;
using Spectre.Console;

namespace RaftCluster.Chaos.Ageing;

/// <summary>
/// Ages one cluster by moving its nodes' wall clocks. The first node runs throughout, and the others are
/// restarted in turn. Keys are rotated, and all nodes archive into one folder, which must restore at the end.
/// </summary>
internal sealed class AgeingRun(IAnsiConsole console, RunOptions options, CancellationToken stop)
{
    /// <summary>Caches take two months to fill, and that must be over by the middle of the run.</summary>
    private const int MinDays = 180;

    private static readonly TimeSpan _day = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(2);

    // Key pairs from age-keygen that protect nothing else.
    private static readonly (string Public, string Private)[] _keys =
    [
        (
            "age1x6uek99k6cs0gdygtf7dr6qvdkf94xduj7n6vwypt20z0kl3caas84zxlh",
            "AGE-SECRET-KEY-14NSSDWPD2UYPYV2HQNT6CNS78HX7R3HEDC80YQQ3YS3NNL3DS3MSU4V2D2"
        ),
        (
            "age1vjw98qtgfjmuqw4jcyke02yknfnehuzpf96tyy4k3wv9gd4zrf8qr2ra5n",
            "AGE-SECRET-KEY-1P3VMNKPLLAKNJMFZTVJJ4E2L92KVSUL2ZFUNSP6E0KZ9GNNXS9RSELW6YL"
        ),
    ];

    private readonly AgeFigures _figures = new();

    private string Archive => PathOf("archive");

    /// <summary>Runs it, and lists the violations.</summary>
    /// <exception cref="HarnessException">The run could not be checked.</exception>
    public async Task<IReadOnlyList<Violation>> RunAsync()
    {
        var days = (int)(options.Time / _day);
        if (days < MinDays || options.Nodes < 3)
        {
            throw new HarnessException(
                $"it needs three nodes, and a --time of {(MinDays * _day).TotalMinutes}m or more"
            );
        }

        Rotate(day: 0);
        var program = NodeProgram.Find(options.Program);
        await using var group = await CreateNodesAsync(program);
        using var load = new AgeingLoad(group.Nodes[0], new Random(options.Seed)) { Token = TokenOf(day: 0) };
        foreach (var node in group.Nodes)
        {
            node.Start();
        }

        await load.PrepareAsync();
        for (var day = 1; day <= days; day++)
        {
            var evening = Task.Delay(_day, stop);
            Rotate(day);
            load.Token = TokenOf(day);

            // Nodes follow a jump at once only up to --max-clock-skew, so a day has two.
            await SetClocksAsync(group, day - 0.5);
            await load.RunDayAsync(day);
            await SetClocksAsync(group, day);
            if (day % 2 == 0)
            {
                await RestartAsync(group.Nodes[1 + (day / 2 % (group.Nodes.Count - 1))], isClean: day % 3 > 0);
            }

            await evening;
            var folders = group.Nodes.Select(group.DataOf).ToList();
            var line = _figures.AddDay(group.Nodes[0].ProcessId, folders[0], folders.Skip(1), Archive);
            console.WriteLine($"  day {day}: {line}");
        }

        var all = _figures.All;
        console.WriteLine($"{days} days; the medians of each quarter:");
        Array.ForEach(all, growth => console.WriteLine($"  {growth}"));
        return
        [
            .. all.Select(growth => growth.Check()).Append(await CheckArchiveAsync(program, load)).OfType<Violation>(),
        ];
    }

    private static string TokenOf(int day) => $"the-administrators-token-of-day-{day}";

    private string PathOf(string name) => Path.Combine(options.Folder, name);

    private async Task<NodeGroup> CreateNodesAsync(NodeProgram program)
    {
        var members = MemberAddress.Make(options.Nodes);
        var library = await NodeShim.BuildAsync(options.Folder);
        var environments = new Dictionary<string, IReadOnlyDictionary<string, string>>();
        foreach (var member in members)
        {
            // The heap of a container of 512 MiB, by which a node sizes its caches.
            environments[member.Id] = new Dictionary<string, string>(
                await NodeShim.PrepareAsync(options.Folder, library, member.Id)
            )
            {
                ["DOTNET_GCHeapHardLimit"] = "0x18000000",
            };
        }

        // Timers don't follow the wall clock, and a day has few writes. So those intervals and sizes are smaller.
        const string shortened =
            "--max-clock-skew 24h --election-timeout 2s --archive-every 1s --backup-keep 2 --snapshot-interval 10s "
            + "--snapshot-log 1MiB --keep-log 1MiB --compare-every 10s --audit-size 64KiB";
        string[] files = ["--backup-recipients", PathOf("recipients"), "--admin-token-file", PathOf("tokens")];
        var setup = new NodeSetup
        {
            OwnDisks = false,
            Options = [.. shortened.Split(' '), "--backup-folder", Archive, .. files],
            EnvironmentOf = id => environments[id],
        };
        return await NodeGroup.CreateAsync(program, options.Folder, members, setup);
    }

    /// <summary>A daily token, which is accepted a day earlier and later, and a weekly key for the archive.</summary>
    private void Rotate(int day)
    {
        Replace("tokens", $"{TokenOf(day)}\n{TokenOf(day - 1)}\n{TokenOf(day + 1)}\n");
        Replace("recipients", _keys[day / 7 % _keys.Length].Public);

        void Replace(string name, string text)
        {
            File.WriteAllText(PathOf($"{name}.new"), text);
            File.Move(PathOf($"{name}.new"), PathOf(name), overwrite: true);
        }
    }

    private Task SetClocksAsync(NodeGroup group, double days) =>
        Task.WhenAll(
            group.Nodes.Select(node => NodeShim.SetClockAsync(options.Folder, node.Id, TimeSpan.FromDays(days)))
        );

    private async Task RestartAsync(NodeProcess node, bool isClean)
    {
        if (!isClean)
        {
            node.Kill();
        }

        await (isClean ? node.StopAsync() : node.GoneAsync());
        var startedAt = Stopwatch.GetTimestamp();
        node.Start();
        using var connection = new HttpConnection(node.Http);
        if (!await Until.IsAsync(_timeout, IsReadyAsync))
        {
            throw new HarnessException($"{node.Id} is not ready after a restart: {node.End}");
        }

        _figures.AddStart(node.ProcessId, Stopwatch.GetElapsedTime(startedAt));

        async Task<bool> IsReadyAsync()
        {
            try
            {
                return (await connection.SendAsync("GET", "/readyz", body: null)).Status == 200;
            }
            catch (Exception failed) when (failed is IOException or TimeoutException or NotSentException)
            {
                return false;
            }
        }
    }

    private async Task<Violation?> CheckArchiveAsync(NodeProgram program, AgeingLoad load)
    {
        var revision = (await load.InsistAsync("PUT", "/v1/kv/last", "1")).GetProperty("revision").GetInt64();
        await File.WriteAllLinesAsync(PathOf("keys"), _keys.Select(key => key.Private), stop);
        string[] verify = ["backup", "verify", Archive, "--identity", PathOf("keys"), $"--to-revision={revision}"];
        var isArchived = await Until.IsAsync(
            _timeout,
            async () =>
                (await load.InsistAsync("GET", "/v1/cluster"))
                    .GetProperty("backup")
                    .TryGetProperty("archivedRevision", out var archived)
                && archived.GetInt64() >= revision
        );
        var failure = isArchived
            ? await Tool.TryAsync(program.Command[0], [.. program.Command.Skip(1), .. verify])
            : "it lags";
        return failure is null ? null : new(Promise.BackupsRestore, "the archive", $"revision {revision}", failure);
    }
}
