using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using System.Text.Json;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Sites;
using RaftCluster.Bench.Tables;

namespace RaftCluster.Bench.Scale;

/// <summary>Takes a table of one size through an operator's tasks, and prints a line for each.</summary>
internal sealed class ScaleRun(
    string program,
    string raftctl,
    string folder,
    int rows,
    int nodes,
    MemoryGroups groups,
    CancellationToken stop
) : IAsyncDisposable
{
    /// <summary>A join after a backup would reuse its checkpoint, and so do less.</summary>
    public static readonly string[] Steps =
    [
        "import",
        "index",
        "filter",
        "copy",
        "join",
        "backup",
        "restore",
        "restart",
        "drop",
    ];

    private const string Table = RaftUsers.Table;

    /// <summary>The random letters that bring a row to about 250 bytes, and keep it from shrinking on disk.</summary>
    private const int Padding = 110;

    private static readonly TimeSpan _timeout = TimeSpan.FromHours(1);

    private readonly RaftServers _servers = new(program, folder, "--snapshot-rate", "1GiB", "--sweep-rate", "10000000")
    {
        Count = nodes,
        HostOf = number => groups.HostOf($"n{number + 1}"),
        JoinHost = groups.HostOf("new"),
        JoinOptions = ["--promote", "never"],
    };

    private StepMeter _meter = new();
    private Newcomer? _newcomer;

    private JsonServer Server => new(_servers.Nodes[0]);

    private User Last => new(rows - 1);

    private string Backup => Path.Combine(folder, "full.raftbackup");

    /// <summary>The data folder of a copy or a restore.</summary>
    private string Scratch => Path.Combine(folder, "scratch");

    /// <returns>How many steps failed.</returns>
    public async Task<int> MeasureAsync(IEnumerable<string> steps)
    {
        await _servers.StartAsync(stop);
        var failures = 0;
        foreach (var step in steps)
        {
            try
            {
                await PrepareAsync(step);
                var cells = await _meter.MeasureAsync(() => RunAsync(step), rows, Server, DataBytes, stop);
                Console.WriteLine($"| {rows} | {step} | {cells} |");
            }
            catch (Exception failed)
                when (failed is IOException or HttpRequestException or OperationCanceledException
                    && !stop.IsCancellationRequested
                )
            {
                failures++;
                Console.WriteLine($"| {rows} | {step} | failed: {failed.Message.ReplaceLineEndings(" ")} |");

                // The step may have ended a node.
                await RestartAsync();
            }

            await CleanAsync();
        }

        return failures;
    }

    public async ValueTask DisposeAsync()
    {
        await (_newcomer?.Process.DisposeAsync() ?? default);
        await _servers.DisposeAsync();
    }

    private async Task PrepareAsync(string step)
    {
        if (step == "backup")
        {
            File.Delete(Backup);
        }

        // Every step reads from the disk. Otherwise only the small table would come from the page cache.
        const string evict =
            "sync -f \"$0\"; find \"$0\" -size +1M -exec dd if={} iflag=nocache count=0 \\; 2>&1 || true";
        await Programs.RunAsync(new ProcessStartInfo("/bin/sh", ["-c", evict, folder]));
        _meter = new StepMeter();
        foreach (var process in _servers.ProcessIds)
        {
            Memory.ResetPeak(process);
            _meter.Add(process);
        }
    }

    private async Task CleanAsync()
    {
        if (_newcomer is { } joined)
        {
            await _servers.LeaveAsync(joined, stop);
            Directory.Delete(Path.Combine(folder, joined.Member), recursive: true);
            _newcomer = null;
        }

        if (Directory.Exists(Scratch))
        {
            Directory.Delete(Scratch, recursive: true);
        }
    }

    private Task RunAsync(string step) =>
        step switch
        {
            "import" => ImportAsync(),
            "index" => IndexAsync(),
            "filter" => FindLastAsync($"name:eq:User {Last.Number}"),
            "copy" => CopyAsync(),
            "backup" => RunToolAsync([raftctl, "backup", "save", Backup, "--endpoints", Server.Url]),
            "restore" => RestoreAsync(),
            "join" => JoinAsync(),
            "restart" => RestartAsync(),
            _ => DropAsync(),
        };

    private async Task ImportAsync()
    {
        await _servers.PutAsync(Table, RaftUsers.Columns, stop);
        await RunToolAsync(
            [raftctl, "import", "-", "--format", "csv", "--batch", "--table", "users", "--endpoints", Server.Url],
            input =>
            {
                var letters = Convert.ToBase64String(RandomNumberGenerator.GetBytes(3 << 18));
                using var csv = new StreamWriter(input, bufferSize: 64 << 10);
                csv.WriteLine(User.CsvHead);
                for (var number = 0; number < rows && !stop.IsCancellationRequested; number++)
                {
                    csv.Write(new User(number).Csv(rows / User.InCity));
                    csv.WriteLine(letters.AsSpan(Random.Shared.Next(letters.Length - Padding), Padding));
                }
            }
        );
    }

    private async Task IndexAsync()
    {
        const string path = $"{Table}/indexes/email";
        if (await Server.SendAsync("GET", path, body: null, stop) is not null)
        {
            throw new IOException("the table has its index already");
        }

        var index = await Server.SendAsync("PUT", path, """{"columns":["email"],"unique":true}""", stop);
        while (index?.GetProperty("state").GetString() == "building")
        {
            await Task.Delay(100, stop);
            index = await Server.SendAsync("GET", path, body: null, stop);
        }

        await FindLastAsync($"email:eq:{Last.Email}&index=email");
    }

    private async Task FindLastAsync(string where)
    {
        var list = await Server.SendAsync("GET", $"{Table}/rows?where={where}", body: null, stop);
        JsonElement[] items = list is { } found ? [.. found.GetProperty("items").EnumerateArray()] : [];
        if (items is not [var only] || only.GetProperty("key").GetString() != Last.Key)
        {
            throw new IOException($"a list has not just the row {Last.Key}: {list}");
        }
    }

    private async Task CopyAsync()
    {
        await RunToolAsync(["cp", "-a", "--reflink=never", _servers.DataFolder(0), Scratch]);
        await RunToolAsync(["sync", .. Directory.GetFiles(Scratch, "*", SearchOption.AllDirectories)]);
    }

    private async Task RestoreAsync()
    {
        var ports = FreePorts.Find(2);
        var address = new IPEndPoint(IPAddress.Loopback, ports[0]);
        string[] node = RaftServers.IsAssembly(program) ? ["dotnet", program] : [program];
        string[] options =
        [
            "--data",
            Scratch,
            "--node",
            "r1",
            "--http",
            $"http://{address}",
            "--peer",
            $"127.0.0.1:{ports[1]}",
        ];
        await RunToolAsync([.. node, "backup", "restore", Backup, .. options]);
        await using var restored = groups.HostOf("tool").Start([.. node, .. options], Path.Combine(folder, "r1.log"));
        await ServesLastAsync(address, restored);
    }

    private async Task JoinAsync()
    {
        _newcomer = await _servers.JoinAsync($"new{DateTimeOffset.UtcNow.ToUnixTimeSeconds()}", stop);
        await ServesLastAsync(_newcomer.Node, _newcomer.Process);
    }

    private async Task RestartAsync()
    {
        await Task.WhenAll(Enumerable.Range(0, nodes).Select(number => _servers.KillAsync(number).AsTask()));
        for (var number = 0; number < nodes; number++)
        {
            _servers.Start(number);
            _meter.Add(_servers.Process(number).Id);
        }

        await _servers.ReadyAsync(stop);
        await Server.SendAsync("GET", $"{Table}/rows/{Last.Key}", body: null, stop);
    }

    /// <summary>The response comes at once, so this waits until the rows have moved into the history.</summary>
    private async Task DropAsync()
    {
        await Server.SendAsync("DELETE", Table, body: null, stop);
        using var http = new HttpClient();
        await Until.SoonAsync(
            "the dropped rows are cleared",
            [_servers.Process(0)],
            async () =>
            {
                await Task.Delay(1000, stop);
                var metrics = await http.GetStringAsync(new Uri($"{Server.Url}/metrics"), stop);
                return metrics.Contains("\nraftcluster_range_deletes_pending 0\n", StringComparison.Ordinal);
            },
            _timeout,
            stop
        );
    }

    /// <summary>Waits until a new node's own replica has the table's last row.</summary>
    private async Task ServesLastAsync(IPEndPoint node, ServerProcess process)
    {
        _meter.Add(process.Id);

        // Without the rows, the node would ask the leader.
        using var http = new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false })
        {
            DefaultRequestHeaders = { { "Raft-Consistency", "local" }, { "Raft-Forward", "never" } },
        };
        await Until.SoonAsync(
            $"{node} has the last row",
            [process, _servers.Process(0)],
            async () =>
            {
                await Task.Delay(50, stop);
                using var response = await http.GetAsync(new Uri($"http://{node}{Table}/rows/{Last.Key}"), stop);
                return response.IsSuccessStatusCode;
            },
            _timeout,
            stop
        );
    }

    private async Task RunToolAsync(string[] command, Action<Stream>? write = null)
    {
        string[] whole = [.. groups.HostOf("tool").Launcher, .. command];
        using var tool = Process.Start(
            new ProcessStartInfo(whole[0], whole[1..])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        _meter.Add(tool.Id, isTool: true);
        await using var killing = stop.Register(tool.Kill);
        var output = Task.WhenAll(tool.StandardOutput.ReadToEndAsync(stop), tool.StandardError.ReadToEndAsync(stop));
        var writing = Task.Factory.StartNew(
            () => write?.Invoke(tool.StandardInput.BaseStream),
            stop,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
        await tool.WaitForExitAsync(CancellationToken.None);
        if (tool.ExitCode != 0)
        {
            throw new IOException($"{command[0]} ended with {tool.ExitCode}: {string.Concat(await output)}");
        }

        await writing;
    }

    /// <summary>The size of the first node's folder, without the checkpoints, which are links to its files.</summary>
    private long DataBytes() =>
        new DirectoryInfo(_servers.DataFolder(0))
            .EnumerateDirectories()
            .Where(part => !part.Name.StartsWith("copy.", StringComparison.Ordinal))
            .SelectMany(part => part.EnumerateFiles())
            .Sum(file => file.Exists ? file.Length : 0);
}
