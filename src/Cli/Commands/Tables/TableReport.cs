using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Prints the result of <c>raftctl table create</c> or <c>drop</c> as text or JSON, and returns the exit code.
/// </summary>
internal static class TableReport
{
    private const string AlreadyExists = "it already exists: add --or-change to change it";

    /// <summary>
    /// Reports the result of defining a table. <paramref name="rejectionReason"/> explains a failed precondition.
    /// </summary>
    internal static Task<int> PrintAsync(
        CommandContext context,
        string table,
        DefineResult result,
        string rejectionReason = AlreadyExists
    ) =>
        result switch
        {
            DefineResult.Defined done => DefinedAsync(context, table, done),
            DefineResult.Refused rejected => RejectedAsync(
                context,
                table,
                rejected.CurrentRevision,
                rejectionReason,
                result.Replayed
            ),
            _ => throw new InvalidOperationException($"no such result: {result}"),
        };

    internal static Task<int> PrintAsync(CommandContext context, string table, DeleteResult result) =>
        result switch
        {
            DeleteResult.Deleted done => DoneAsync(
                context,
                new TableLine(table, "dropped", done.Revision),
                ExitCodes.Ok,
                result.Replayed
            ),
            DeleteResult.Accepted => DoneAsync(
                context,
                new TableLine(table, "accepted"),
                ExitCodes.Ok,
                result.Replayed
            ),
            DeleteResult.Refused rejected => RejectedAsync(
                context,
                table,
                rejected.CurrentRevision,
                "its definition has changed",
                result.Replayed
            ),
            // The remaining result is that there was no such table.
            _ when context.Json => DoneAsync(
                context,
                new TableLine(table, "not-found"),
                ExitCodes.NotFound,
                result.Replayed
            ),
            _ => Task.FromResult(context.Fail(ExitCodes.NotFound, "not-found", $"there is no table '{table}'")),
        };

    private static async Task<int> DefinedAsync(CommandContext context, string table, DefineResult.Defined done)
    {
        foreach (var warning in done.Warnings)
        {
            await context.Terminal.Error.WriteLineAsync($"raftctl: {RowText.Printable(warning)}");
        }

        var line = new TableLine(table, done.Created ? "created" : "changed", done.Revision);
        return await DoneAsync(context, line, ExitCodes.Ok, done.Replayed);
    }

    /// <summary>
    /// Prints the result of a write, and returns the exit code. <paramref name="replayed"/> means that the result is
    /// the stored one of an earlier attempt with the same idempotency key.
    /// </summary>
    private static async Task<int> DoneAsync(CommandContext context, TableLine line, int exitCode, bool replayed)
    {
        context.Outcome = exitCode == ExitCodes.Ok ? Outcome.Applied : Outcome.NotApplied;
        if (context.Json)
        {
            // Null leaves the property out of the JSON.
            line = line with
            {
                Replayed = replayed ? true : null,
            };
            await context.PrintJsonAsync(line, CliJson.Readable.TableLine);
        }
        else
        {
            var revision = line.Revision is { } at
                ? string.Create(CultureInfo.InvariantCulture, $", revision {at}")
                : " by the leader, not replicated yet";
            await WriteReport.PrintAsync(context, line.Result + revision, replayed);
        }

        return exitCode;
    }

    private static Task<int> RejectedAsync(
        CommandContext context,
        string table,
        long? current,
        string why,
        bool replayed
    ) =>
        context.Json
            ? DoneAsync(
                context,
                new TableLine(table, "refused", CurrentRevision: current),
                ExitCodes.PreconditionFailed,
                replayed
            )
            : Task.FromResult(
                context.Fail(
                    ExitCodes.PreconditionFailed,
                    "precondition-failed",
                    current is { } revision
                        ? string.Create(
                            CultureInfo.InvariantCulture,
                            $"the table '{table}' was last defined at revision {revision}: {why}"
                        )
                        : $"the table '{table}' is not defined: nothing changed"
                )
            );
}
