using System.ComponentModel;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Cli.Up;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// A temporary node for <c>raftctl undo --archive</c>. It restores scheduled backups into a temporary folder, and
/// serves them on loopback while the command reads the earlier rows. That is safe beside the live cluster, because a
/// restored node delivers no events and calls no other site.
/// </summary>
internal static class ScratchNode
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>Runs <paramref name="read"/> with a client of that node, and then removes the node.</summary>
    /// <param name="context">The command.</param>
    /// <param name="parent">Where the folder is made; null for the system's temporary folder.</param>
    /// <param name="archive">The arguments of <c>backup restore</c> that name the archive and the target.</param>
    /// <param name="table">The table that will be read.</param>
    /// <param name="read">Gets the archive's revision, which the node is beyond. Returns the exit code.</param>
    internal static async Task<int> RunAsync(
        CommandContext context,
        string? parent,
        string[] archive,
        string table,
        Func<RaftClusterClient, long?, Task<int>> read
    )
    {
        var folder = Path.GetFullPath(Path.Combine(parent ?? Path.GetTempPath(), $"raftctl-undo-{Guid.NewGuid():n}"));
        try
        {
            Directory.CreateDirectory(folder);
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            throw new IOException(
                $"{failed.Message.TrimEnd('.')}. Choose a writable directory with --scratch.",
                failed
            );
        }

        try
        {
            PrivateFolder.RestrictToOwner(folder);
            var (http, peer) = FreeAddresses();
            string[] nodeArguments =
            [
                "--node=undo",
                $"--data={Path.Combine(folder, "data")}",
                $"--http={http}",
                $"--peer={peer}",
            ];
            var program = NodeProgram.Find();
            var start = program.Start(["backup", "restore", .. archive, .. nodeArguments, "--json"]);
            start.RedirectStandardOutput = true;
            var (code, isMissing, revision) = await WhileRunningAsync(
                start,
                restore => ShowRestoreAsync(context, restore, table)
            );
            if (code != 0)
            {
                return context.Fail(ExitCodes.Local, "restore", "the archive was not restored, so nothing was written");
            }

            if (isMissing)
            {
                return context.Fail(
                    ExitCodes.Unavailable,
                    "partial-backup",
                    $"this partial backup lacks the rows of {table}, so nothing was written",
                    "Specify the directory of the complete backups with --archive."
                );
            }

            // Require a token, because other users of this machine can reach the port.
            var (token, tokenFile) = (RandomNumberGenerator.GetHexString(64), Path.Combine(folder, "token"));
            await File.WriteAllTextAsync(tokenFile, token, context.Cancellation);
            start = program.Start([
                .. nodeArguments,
                $"--admin-token-file={tokenFile}",
                // It listens only on loopback, and has no certificates, which the restored data may ask for.
                "--insecure",
                "--keep-history=forever",
                "--log-level=error",
                "--exit-with-parent",
            ]);
            start.RedirectStandardInput = true;

            // This may run on a node's machine, whose RAFT_ variables would make the temporary node write backups, or
            // join the live cluster.
            foreach (
                var name in start
                    .Environment.Keys.Where(name => name.StartsWith("RAFT_", StringComparison.Ordinal))
                    .ToList()
            )
            {
                start.Environment.Remove(name);
            }

            using var client = new RaftClusterClient(
                new RaftClusterOptions { Endpoints = [new Uri(http)], Token = token }
            );
            return await WhileRunningAsync(
                start,
                async node =>
                    await IsReadyAsync(context, node, client, new Uri(http))
                        ? await read(client, revision)
                        : context.Fail(
                            ExitCodes.Local,
                            "restore",
                            $"the restored node exited with code {node.ExitCode}"
                        )
            );
        }
        catch (Exception failed) when (failed is Win32Exception or UpRejectedException)
        {
            return context.Fail(ExitCodes.Local, "node-program", failed.Message);
        }
        finally
        {
            DirectoryEntries.DeleteTree(folder);
        }
    }

    /// <summary>
    /// Returns the last moment up to a time that an archive can restore. Without one, or if the archive can't be
    /// listed, it returns the time itself, and the restore reports the cause.
    /// </summary>
    internal static async Task<DateTimeOffset> LastMomentAsync(
        CommandContext context,
        IEnumerable<string> archive,
        string? history,
        DateTimeOffset time
    )
    {
        try
        {
            var start = NodeProgram.Find().Start(["backup", "list", .. archive, "--json"]);
            start.RedirectStandardOutput = start.RedirectStandardError = true;
            var output = await WhileRunningAsync(
                start,
                list =>
                    Task.WhenAll(
                        list.StandardOutput.ReadToEndAsync(context.Cancellation),
                        list.StandardError.ReadToEndAsync(context.Cancellation)
                    )
            );
            var moments =
                from each in JsonElement.Parse(output[0]).GetProperty("histories").EnumerateArray()
                where history is null || each.GetProperty("name").ValueEquals(history)
                from range in each.GetProperty("ranges").EnumerateArray()
                where range.GetProperty("fromTime").GetDateTimeOffset() <= time
                let end = range.GetProperty("toTime").GetDateTimeOffset()
                select end < time ? end : time;
            return moments.DefaultIfEmpty(time).Max();
        }
        catch (Exception failed) when (failed is JsonException or Win32Exception or UpRejectedException)
        {
            return time;
        }
    }

    private static async Task<T> WhileRunningAsync<T>(ProcessStartInfo start, Func<Process, Task<T>> work)
    {
        using var process = ChildProcess.StartWithUtf8(start);
        try
        {
            return await work(process);
        }
        finally
        {
            process.Kill();
            await process.WaitForExitAsync(CancellationToken.None);
        }
    }

    /// <summary>
    /// Waits for the restore and returns its exit code. Of its result, it prints only how new the restored rows are.
    /// </summary>
    private static async Task<(int Code, bool IsTableMissing, long? Revision)> ShowRestoreAsync(
        CommandContext context,
        Process restore,
        string table
    )
    {
        var output = await restore.StandardOutput.ReadToEndAsync(context.Cancellation);
        await restore.WaitForExitAsync(context.Cancellation);
        if (restore.ExitCode != 0)
        {
            return (restore.ExitCode, false, null);
        }

        var result = JsonNode.Parse(output)!;
        if (result["time"] is { } time)
        {
            await context.Terminal.Error.WriteLineAsync($"reaches    {time}, the time of its last log entry");
        }

        foreach (
            var (name, rows) in (result["leaderless"]?.AsObject() ?? []).Where(one => one.Value!["file"] is not null)
        )
        {
            await context.Terminal.Error.WriteLineAsync(
                $"leaderless {name}: {rows!["rows"]} rows, as they were when {rows["file"]} was made"
                    + (rows["mayLackRows"] is null ? "" : "; too few replicas responded, so rows may be missing")
            );
        }

        return (0, result["leaderless"]?[table]?["missing"] is not null, (long?)result["revision"]);
    }

    /// <summary>Waits without a time limit, because the node first imports the tables without a leader.</summary>
    private static async Task<bool> IsReadyAsync(
        CommandContext context,
        Process node,
        RaftClusterClient client,
        Uri url
    )
    {
        while (!node.HasExited)
        {
            try
            {
                if ((await client.GetNodeStatusAsync(url, context.Timeout, context.Cancellation)).Role == "leader")
                {
                    return true;
                }
            }
            catch (RaftClusterException)
            {
                // It does not listen yet.
            }

            await Task.Delay(_pollInterval, context.Cancellation);
        }

        return false;
    }

    private static (string Http, string Peer) FreeAddresses()
    {
        using var http = new TcpListener(IPAddress.Loopback, 0);
        using var peer = new TcpListener(IPAddress.Loopback, 0);
        http.Start();
        peer.Start();
        return ($"http://{http.LocalEndpoint}", $"{peer.LocalEndpoint}");
    }
}
