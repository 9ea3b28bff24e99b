using System.Diagnostics;
using System.Globalization;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Workloads;
using Spectre.Console;

namespace RaftCluster.Chaos.Ageing;

/// <summary>
/// Ages one cluster by moving its nodes' wall clocks. The first node runs throughout, and is measured. The others are
/// restarted in turn. Keys are rotated, and all nodes archive into one folder, which must restore at the end.
/// </summary>
internal sealed class AgeingRun(IAnsiConsole console, RunOptions options, CancellationToken stop)
{
    private const int MinDays = 18;
    private const double MiB = 1 << 20;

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

    private readonly Growth _memory = new("memory in MiB", noise: 8);
    private readonly Growth _handles = new("open files", noise: 5);
    private readonly Growth _threads = new("threads", noise: 5);
    private readonly Growth _files = new("files in the data folder", noise: 5);
    private readonly Growth _bytes = new("MiB in the data folder, without the log", noise: 4);
    private readonly Growth _archived = new("files in the archive", noise: 20);
    private readonly Growth _start = new("seconds of a start", noise: 1);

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
            Measure(group, day);
        }

        Growth[] all = [_memory, _handles, _threads, _files, _bytes, _archived, _start];
        console.WriteLine($"{days} days; the medians of each third:");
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

        _start.Add(Stopwatch.GetElapsedTime(startedAt).TotalSeconds);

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

    private void Measure(NodeGroup group, int day)
    {
        var process = $"/proc/{group.Nodes[0].ProcessId}";
        var status = File.ReadAllLines($"{process}/status").Select(line => line.Split(':')).ToLookup(pair => pair[0]);
        var data = group.DataOf(group.Nodes[0]);
        var files = FilesIn(data);

        // The log takes its space in steps of 64 MiB, so the number of files shows its growth better.
        var log = Path.Combine(data, "log");
        var mebibytes = files.Where(file => file.DirectoryName != log).Sum(file => file.Length) / MiB;
        var archived = FilesIn(Archive).Count;
        _memory.Add(NumberOf("RssAnon") / 1024);
        _threads.Add(NumberOf("Threads"));
        _handles.Add(Directory.GetFileSystemEntries($"{process}/fd").Length);
        _files.Add(files.Count);
        _bytes.Add(mebibytes);
        _archived.Add(archived);
        console.WriteLine(
            string.Create(
                CultureInfo.InvariantCulture,
                $"  day {day}: {NumberOf("RssAnon") / 1024:0} MiB of memory, {files.Count} files of {mebibytes:0} MiB, "
                    + $"{archived} archived"
            )
        );

        double NumberOf(string name) =>
            double.Parse(status[name].Single()[1].Trim().Split(' ')[0], CultureInfo.InvariantCulture);
    }

    /// <summary>Nodes remove files meanwhile. Exists reads the length too, so that can't fail later.</summary>
    private static List<FileInfo> FilesIn(string folder)
    {
        try
        {
            return
            [
                .. new DirectoryInfo(folder).GetFiles().Where(file => file.Exists),
                .. Directory.GetDirectories(folder).SelectMany(FilesIn),
            ];
        }
        catch (DirectoryNotFoundException)
        {
            return [];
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
