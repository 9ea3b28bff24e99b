using System.Diagnostics;

namespace RaftCluster.Bench.Servers;

/// <summary>Servers of PostgreSQL, and its clients.</summary>
/// <param name="programs">The folder of PostgreSQL's programs.</param>
/// <param name="folder">Where the data go.</param>
internal sealed class Postgres(string programs, string folder) : IAsyncDisposable
{
    private readonly List<string> _started = [];

    public static string AddressOf(int port) => $"host=127.0.0.1 port={port} user=postgres dbname=postgres";

    /// <summary>Starts a new server on loopback, and returns the id of its first process.</summary>
    public async Task<int> StartServerAsync(int port, string[] settings, CancellationToken stop)
    {
        Directory.CreateDirectory(folder);
        _ = Environment.IsPrivilegedProcess ? await RunAsync(["chown", "postgres", folder], stop) : null;
        var data = Path.Combine(folder, $"{port}");
        _ = await RunAsync(Command("initdb", "--no-sync", "-A", "trust", "-U", "postgres", data), stop);
        await File.AppendAllLinesAsync(
            Path.Combine(data, "postgresql.conf"),
            [$"port={port}", "listen_addresses='127.0.0.1'", "unix_socket_directories=''", .. settings],
            stop
        );
        _started.Add(data);
        _ = await RunAsync(Command("pg_ctl", "start", "-w", "-D", data, "-l", Path.Combine(data, "log.txt")), stop);
        return int.Parse(File.ReadLines(Path.Combine(data, "postmaster.pid")).First(), provider: null);
    }

    /// <summary>PostgreSQL does not run as root, so root runs it as the user that its package made.</summary>
    public string[] Command(string program, params string[] arguments) =>
        [
            .. Environment.IsPrivilegedProcess
                ? ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "--reset-env"]
                : (string[])[],
            Path.Combine(programs, program),
            .. arguments,
        ];

    public Process Start(string[] command) =>
        Process.Start(
            new ProcessStartInfo(command[0], command[1..])
            {
                WorkingDirectory = folder,
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;

    /// <summary>Runs a program to its end, and returns its output.</summary>
    /// <exception cref="IOException">It has failed.</exception>
    public async Task<string> RunAsync(string[] command, CancellationToken stop)
    {
        using var process = Start(command);
        var said = string.Concat(
            await Task.WhenAll(process.StandardOutput.ReadToEndAsync(stop), process.StandardError.ReadToEndAsync(stop))
        );
        await process.WaitForExitAsync(stop);
        return process.ExitCode == 0 ? said : throw new IOException($"{string.Join(' ', command)}: {said}");
    }

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(
            _started.Select(data =>
                RunAsync(Command("pg_ctl", "stop", "-m", "immediate", "-D", data), CancellationToken.None)
            )
        );
}
