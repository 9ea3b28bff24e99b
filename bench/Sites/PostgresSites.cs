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
    private readonly int[] _ports = FreePorts.Find(2);
    private readonly Postgres _postgres = new(programs, folder);
    private readonly List<Process> _sessions = [];

    public string Name => syncs ? "pglogical, both sides synced" : "pglogical, subscriber not synced";

    public async Task StartAsync(CancellationToken stop)
    {
        for (var at = 0; at < _ports.Length; at++)
        {
            _ = await _postgres.StartServerAsync(
                _ports[at],
                [
                    "max_connections=300",
                    "wal_level=logical",
                    "track_commit_timestamp=on",
                    "shared_preload_libraries='pglogical'",
                    "pglogical.conflict_resolution='last_update_wins'",
                    $"pglogical.synchronous_commit={syncs}",
                ],
                stop
            );
            _sessions.Add(_postgres.Start(_postgres.Command("psql", "-XqAt", "-v", "ON_ERROR_STOP=1", Address(at))));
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
        var said = await _postgres.RunAsync(
            _postgres.Command(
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

        await _postgres.DisposeAsync();
    }

    private string Address(int site) => Postgres.AddressOf(_ports[site]);

    /// <summary>Runs statements that return one line.</summary>
    private async Task<string> AskAsync(int site, string statements, CancellationToken stop)
    {
        await _sessions[site].StandardInput.WriteLineAsync($"{statements};".AsMemory(), stop);
        return await _sessions[site].StandardOutput.ReadLineAsync(stop)
            ?? throw new IOException(await _sessions[site].StandardError.ReadToEndAsync(stop));
    }
}
