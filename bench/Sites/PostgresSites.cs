using System.Diagnostics;
using System.Globalization;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Sites;

/// <summary>
/// Two servers of PostgreSQL that subscribe to each other with <c>pglogical</c>. The last update wins.
/// </summary>
/// <param name="programs">The folder of PostgreSQL's programs.</param>
/// <param name="folder">Where the data go.</param>
/// <param name="syncs">Whether the subscriber syncs each transaction before it becomes visible, as this product does.
/// By default it does not.</param>
internal sealed class PostgresSites(string programs, string folder, bool syncs) : ISitePair
{
    private readonly int[] _ports = ServerProcess.FreePorts(2);
    private readonly List<string> _started = [];
    private readonly List<Process> _sessions = [];

    public string Name => syncs ? "pglogical, both sides synced" : "pglogical, subscriber not synced";

    public async Task StartAsync(CancellationToken stop)
    {
        Directory.CreateDirectory(folder);
        _ = Environment.IsPrivilegedProcess ? await RunAsync(["chown", "postgres", folder], stop) : null;
        for (var at = 0; at < _ports.Length; at++)
        {
            var data = Path.Combine(folder, $"{at}");
            _ = await RunAsync(Command("initdb", "--no-sync", "-A", "trust", "-U", "postgres", data), stop);
            await File.AppendAllLinesAsync(
                Path.Combine(data, "postgresql.conf"),
                [
                    $"port={_ports[at]}",
                    "listen_addresses='127.0.0.1'",
                    "unix_socket_directories=''",
                    "max_connections=300",
                    "wal_level=logical",
                    "track_commit_timestamp=on",
                    "shared_preload_libraries='pglogical'",
                    "pglogical.conflict_resolution='last_update_wins'",
                    $"pglogical.synchronous_commit={syncs}",
                ],
                stop
            );
            _started.Add(data);
            _ = await RunAsync(Command("pg_ctl", "start", "-w", "-D", data, "-l", Path.Combine(data, "log.txt")), stop);
            _sessions.Add(Start(Command("psql", "-XqAt", "-v", "ON_ERROR_STOP=1", Address(at))));
            _ = await AskAsync(
                at,
                $"create extension pglogical; create table bench (key text primary key, text text); "
                    + $"select pglogical.create_node('s{at}', '{Address(at)}')",
                stop
            );
            _ = await AskAsync(at, "select pglogical.replication_set_add_table('default', 'bench')", stop);
        }
    }

    public Task ImportAsync(int rows, CancellationToken stop) =>
        AskAsync(
            0,
            $"insert into bench select 'imported-' || n, '{ISitePair.Text}' from generate_series(1, {rows}) n; "
                + $"select 1",
            stop
        );

    public async Task LinkAsync(CancellationToken stop)
    {
        foreach (var at in (int[])[1, 0])
        {
            _ = await AskAsync(
                at,
                $"select pglogical.create_subscription('to{at}', '{Address(1 - at)}', synchronize_data := {at == 1}, "
                    + $"forward_origins := '{{}}')",
                stop
            );
            await Until.SoonAsync(
                "pglogical replicates",
                [],
                async () =>
                    await AskAsync(at, "select status from pglogical.show_subscription_status()", stop)
                    == "replicating",
                TimeSpan.FromMinutes(1),
                stop
            );
        }
    }

    public async Task<long> LoadAsync(int clients, TimeSpan duration, CancellationToken stop)
    {
        var script = Path.Combine(folder, "insert.sql");
        await File.WriteAllTextAsync(
            script,
            $"\\set key random(1, 9000000000000000000)\ninsert into bench values (:key, '{ISitePair.Text}');\n",
            stop
        );
        var said = await RunAsync(
            Command(
                "pgbench",
                "-n",
                "-M",
                "prepared",
                "-c",
                $"{clients}",
                "-T",
                $"{(int)Math.Ceiling(duration.TotalSeconds)}",
                "-f",
                script,
                Address(0)
            ),
            stop
        );
        return long.Parse(said.Split("actually processed: ")[1].Split('\n')[0], CultureInfo.InvariantCulture);
    }

    public Task WriteAsync(string key, CancellationToken stop) =>
        AskAsync(0, $"insert into bench values ('{key}', '{ISitePair.Text}') returning 1", stop);

    public async Task<bool> HasArrivedAsync(string key, CancellationToken stop) =>
        await AskAsync(1, $"select count(*) from bench where key = '{key}'", stop) == "1";

    public async Task<long> CountArrivedAsync(CancellationToken stop) =>
        long.Parse(await AskAsync(1, "select count(*) from bench", stop), CultureInfo.InvariantCulture);

    public async ValueTask DisposeAsync()
    {
        foreach (var session in _sessions)
        {
            session.Kill();
            session.Dispose();
        }

        await Task.WhenAll(
            _started.Select(data =>
                RunAsync(Command("pg_ctl", "stop", "-m", "immediate", "-D", data), CancellationToken.None)
            )
        );
    }

    private string Address(int site) => $"host=127.0.0.1 port={_ports[site]} user=postgres dbname=postgres";

    /// <summary>PostgreSQL does not run as root, so root runs it as the user that its package made.</summary>
    private string[] Command(string program, params string[] arguments) =>
        [
            .. Environment.IsPrivilegedProcess
                ? ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "--reset-env"]
                : (string[])[],
            Path.Combine(programs, program),
            .. arguments,
        ];

    private Process Start(string[] command) =>
        Process.Start(
            new ProcessStartInfo(command[0], command[1..])
            {
                WorkingDirectory = folder,
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;

    private async Task<string> RunAsync(string[] command, CancellationToken stop)
    {
        using var process = Start(command);
        var said = string.Concat(
            await Task.WhenAll(process.StandardOutput.ReadToEndAsync(stop), process.StandardError.ReadToEndAsync(stop))
        );
        await process.WaitForExitAsync(stop);
        return process.ExitCode == 0 ? said : throw new IOException($"{string.Join(' ', command)}: {said}");
    }

    /// <summary>Runs statements that return one line.</summary>
    private async Task<string> AskAsync(int site, string statements, CancellationToken stop)
    {
        await _sessions[site].StandardInput.WriteLineAsync($"{statements};".AsMemory(), stop);
        return await _sessions[site].StandardOutput.ReadLineAsync(stop)
            ?? throw new IOException(await _sessions[site].StandardError.ReadToEndAsync(stop));
    }
}
