using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Tables;

/// <summary>
/// One server of PostgreSQL with its default settings. Each method returns its processor time for one request, in
/// seconds.
/// </summary>
internal sealed class PostgresUsers(string programs, string folder, CancellationToken stop) : IAsyncDisposable
{
    private readonly Postgres _postgres = new(programs, folder);
    private readonly int _port = FreePorts.Find(1)[0];
    private int _process;

    public async Task StartAsync()
    {
        _process = await _postgres.StartServerAsync(_port, [], stop);
        await RunAsync(
            "create table users (key text primary key, email text, name text, city int, age int, note text)"
        );
    }

    /// <summary>Runs statements with <c>psql</c>.</summary>
    public Task<double> RunAsync(string statements) =>
        MeasureAsync("psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-c", statements);

    /// <summary>Repeats a script with <c>pgbench</c>, whose statements are prepared.</summary>
    public async Task<double> RepeatAsync(string script, int clients, int requests)
    {
        var file = Path.Combine(folder, "script.sql");
        await File.WriteAllTextAsync(file, script, stop);
        string[] arguments = ["-n", "-M", "prepared", "-c", $"{clients}", "-t", $"{requests / clients}", "-f", file];
        return await MeasureAsync("pgbench", arguments) / requests;
    }

    public ValueTask DisposeAsync() => _postgres.DisposeAsync();

    private async Task<double> MeasureAsync(string client, params string[] arguments)
    {
        var before = Processor.OfFamily(_process);
        await _postgres.RunAsync(_postgres.Command(client, [.. arguments, Postgres.AddressOf(_port)]), stop);
        return Processor.OfFamily(_process) - before;
    }
}
