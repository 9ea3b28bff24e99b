using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Resolves conflicts with an external program, which reads a row's versions on standard input and prints the new row.
/// If it prints <c>null</c>, the row is removed. If it prints nothing, the conflict is left as it is.
/// </summary>
/// <param name="context">The command.</param>
/// <param name="client">The cluster.</param>
/// <param name="table">The table.</param>
/// <param name="program">The program, as the shell runs it.</param>
internal sealed class Decider(CommandContext context, RaftClusterClient client, string table, string program)
{
    /// <summary>Whether an error left a conflict unresolved.</summary>
    internal bool HasFailed { get; private set; }

    /// <summary>Runs the program for one conflict, and applies its decision.</summary>
    internal async Task DecideAsync(RowConflict row, CancellationToken stop)
    {
        var (code, output) = await RunAsync(row, stop);
        if (code != 0)
        {
            await FailAsync(row, $"the command ended with exit code {code}");
            return;
        }

        if (output.AsSpan().Trim().IsEmpty)
        {
            await PrintResultAsync(row, "left");
            return;
        }

        byte[]? value;
        try
        {
            using var json = JsonDocument.Parse(output);
            value =
                json.RootElement.ValueKind is JsonValueKind.Null
                    ? null
                    : JsonSerializer.SerializeToUtf8Bytes(json.RootElement, CliJson.Readable.JsonElement);
        }
        catch (JsonException malformed)
        {
            await FailAsync(row, $"the command printed invalid JSON: {JsonErrorText.Of(malformed)}");
            return;
        }

        try
        {
            // Without the test, a null array would be converted to an empty value, which is no delete.
            await client.Conflicts.ResolveAsync(table, row, value is null ? null : (ReadOnlyMemory<byte>?)value, stop);
        }
        // An error that concerns only this row is reported. An unavailable cluster is left to the caller.
        catch (RaftClusterException rejected) when (rejected is not ClusterUnavailableException)
        {
            await FailAsync(row, rejected.Message);
            return;
        }

        await PrintResultAsync(row, value is null ? "removed" : "written");
    }

    private async Task<(int Code, string Output)> RunAsync(RowConflict row, CancellationToken stop)
    {
        var start = ChildProcess.InShell(program);
        start.RedirectStandardInput = start.RedirectStandardOutput = true;
        start.Environment["RAFT_TABLE"] = table;
        start.Environment["RAFT_KEY"] = row.Key;
        context.PassClusterTo(start);
        // PreserveIn passes on the environment variables that are not UTF-8, which .NET would corrupt.
        using var process = ChildProcess.StartWithUtf8(InheritedBytes.PreserveIn(start));
        try
        {
            // Start reading before writing, or both processes could block on full pipes.
            var output = process.StandardOutput.ReadToEndAsync(stop);
            await WriteInputAsync(process.StandardInput, row);
            await process.WaitForExitAsync(stop);
            return (process.ExitCode, await output);
        }
        catch (OperationCanceledException)
        {
            // The user interrupted, or raftctl lost the lock that makes it the only one to resolve this table's
            // conflicts. So the program must not decide any more.
            if (!ChildProcess.TryKillTree(process))
            {
                await FailAsync(row, "the command or one of its children could not be killed, and may still run");
            }

            throw;
        }
    }

    private static async Task WriteInputAsync(StreamWriter input, RowConflict row)
    {
        try
        {
            await input.WriteLineAsync(JsonSerializer.Serialize(row, CliJson.Readable.RowConflict));
            input.Close();
        }
        catch (IOException)
        {
            // The program exited without reading its input.
        }
    }

    private Task FailAsync(RowConflict row, string why)
    {
        HasFailed = true;
        return context.Terminal.Error.WriteLineAsync(
            $"raftctl: {table}/{RowText.Escaped(row.Key)} was not resolved: {RowText.Printable(why)}"
        );
    }

    private async Task PrintResultAsync(RowConflict row, string result)
    {
        await context.PrintAsync(
            new ResolvedLine(table, row.Key, result),
            CliJson.Readable.ResolvedLine,
            $"{RowText.Escaped(row.Key)}\t{result}"
        );
        await context.Terminal.Out.FlushAsync(context.Cancellation);
    }
}
