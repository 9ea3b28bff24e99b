using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Bench.Cache;

/// <summary>A Redis server that is started for this run, with its files on the disk that the nodes use.</summary>
internal sealed class RedisServer(Process process, DirectoryInfo folder, int port) : IAsyncDisposable
{
    internal string Address => $"127.0.0.1:{port}";

    internal static async Task<RedisServer> StartAsync(string[] arguments, CancellationToken cancellationToken)
    {
        var (folder, port) = (Directory.CreateTempSubdirectory("redis-"), FreePort());
        string[] all =
        [
            "--bind",
            "127.0.0.1",
            "--port",
            $"{port}",
            "--dir",
            folder.FullName,
            "--save",
            "",
            .. arguments,
        ];
        var process = Process.Start(new ProcessStartInfo("redis-server", all) { RedirectStandardOutput = true })!;
        var server = new RedisServer(process, folder, port);
        try
        {
            while (await process.StandardOutput.ReadLineAsync(cancellationToken) is { } line)
            {
                if (line.Contains("Ready to accept connections", StringComparison.Ordinal))
                {
                    _ = process.StandardOutput.ReadToEndAsync(CancellationToken.None);
                    return server;
                }
            }

            throw new IOException("redis-server ended before it was ready.");
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        process.Kill(entireProcessTree: true);
        await process.WaitForExitAsync();
        process.Dispose();
        folder.Delete(recursive: true);
    }

    private static int FreePort()
    {
        using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        probe.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return ((IPEndPoint)probe.LocalEndPoint!).Port;
    }
}
