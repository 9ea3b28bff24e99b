using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Prints the result of a write as text or JSON, and marks a replayed response as such.</summary>
internal static class WriteReport
{
    /// <summary>
    /// Prints the result of a put, and returns the exit code. <paramref name="changed"/> is the word for a write to an
    /// existing row.
    /// </summary>
    internal static async Task<int> PutAsync(
        CommandContext context,
        string key,
        WriteOptions options,
        PutResult result,
        string changed = "replaced",
        bool isPatch = false
    )
    {
        // The JSON omits a null. "Replayed" means that an earlier request with this idempotency key did the write.
        bool? replayed = result.Replayed ? true : null;
        context.Outcome = result is PutResult.Written or PutResult.Accepted ? Outcome.Applied : Outcome.NotApplied;
        // A conflicting write replaces nothing: it adds a version beside the others.
        changed = result.Conflicts > 0 && changed == "replaced" ? "added" : changed;
        var line = result switch
        {
            PutResult.Written { Created: var created } written => new PutLine(
                key,
                created ? "created" : changed,
                written.Revision,
                written.Version,
                Replayed: replayed,
                Copies: written.Copies?.ToString(),
                Context: written.Context
            ),
            PutResult.Accepted => new PutLine(key, "accepted", Replayed: replayed),
            PutResult.Refused { CurrentRevision: var current } => new PutLine(
                key,
                "refused",
                CurrentRevision: current,
                Replayed: replayed
            ),
            PutResult.NotFound => new PutLine(key, "not-found", Replayed: replayed),
            _ => throw new InvalidOperationException($"no such result: {result}"),
        };
        if (context.Json)
        {
            await context.PrintJsonAsync(line, CliJson.Readable.PutLine);
            return result switch
            {
                PutResult.Refused => ExitCodes.PreconditionFailed,
                PutResult.NotFound => ExitCodes.NotFound,
                _ => ExitCodes.Ok,
            };
        }

        switch (result)
        {
            case PutResult.Refused rejected:
                return Rejection.Report(context, key, options.When, rejected.CurrentRevision);
            case PutResult.NotFound:
                return context.Fail(ExitCodes.NotFound, "not-found", $"there is no row '{key}'");
            case PutResult.Written done:
                // Scripts read "replaced" for a patch too, so only people get the exact word.
                var word =
                    isPatch && line.Result == "replaced" && context.Terminal.IsInteractive ? "patched" : line.Result;
                await PrintAsync(
                    context,
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{word}, revision {done.Revision}, version "
                            + $"{done.Version}{ReplicasSuffix(done.Copies)}{ConflictsSuffix(done.Conflicts)}"
                    ),
                    result.Replayed
                );
                return ExitCodes.Ok;
            default:
                await PrintAsync(context, "accepted by the leader, not replicated yet", result.Replayed);
                return ExitCodes.Ok;
        }
    }

    /// <summary>Prints the result of deleting a key or a prefix, and returns the exit code.</summary>
    internal static async Task<int> DeleteAsync(
        CommandContext context,
        string? key,
        string? prefix,
        WriteOptions options,
        DeleteResult result
    )
    {
        bool? replayed = result.Replayed ? true : null;
        context.Outcome = result is DeleteResult.Deleted or DeleteResult.Accepted
            ? Outcome.Applied
            : Outcome.NotApplied;
        if (context.Json)
        {
            var line = result switch
            {
                DeleteResult.Deleted done => new DeleteLine(
                    key,
                    prefix,
                    "deleted",
                    done.Revision,
                    done.Count,
                    Replayed: replayed,
                    Copies: done.Copies?.ToString()
                ),
                DeleteResult.Accepted => new DeleteLine(key, prefix, "accepted", Replayed: replayed),
                DeleteResult.NotFound => new DeleteLine(key, prefix, "not-found", Replayed: replayed),
                DeleteResult.Refused rejected => new DeleteLine(
                    key,
                    prefix,
                    "refused",
                    CurrentRevision: rejected.CurrentRevision,
                    Replayed: replayed
                ),
                _ => throw new InvalidOperationException($"no such result: {result}"),
            };
            await context.PrintJsonAsync(line, CliJson.Readable.DeleteLine);
            return result switch
            {
                DeleteResult.Refused => ExitCodes.PreconditionFailed,
                DeleteResult.NotFound => ExitCodes.NotFound,
                _ => ExitCodes.Ok,
            };
        }

        switch (result)
        {
            case DeleteResult.Refused rejected:
                return Rejection.Report(context, key ?? prefix ?? "", options.When, rejected.CurrentRevision);
            case DeleteResult.NotFound:
                return context.Fail(ExitCodes.NotFound, "not-found", $"there is no row '{key}'");
            case DeleteResult.Deleted { Count: 0, Copies: not null }:
                // Only a table without a leader reports Copies. There, a delete leaves the versions that its client
                // has not seen.
                await PrintAsync(
                    context,
                    "the row stays: it has a write that the context does not show",
                    result.Replayed
                );
                return ExitCodes.Ok;
            case DeleteResult.Deleted deleted:
                await PrintAsync(
                    context,
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"deleted {deleted.Count} {(deleted.Count == 1 ? "row" : "rows")}, "
                            + $"revision {deleted.Revision}{ReplicasSuffix(deleted.Copies)}"
                    ),
                    result.Replayed
                );
                return ExitCodes.Ok;
            default:
                await PrintAsync(context, "accepted by the leader, not replicated yet", result.Replayed);
                return ExitCodes.Ok;
        }
    }

    private static string ConflictsSuffix(int others) =>
        others == 0
            ? ""
            : string.Create(
                CultureInfo.InvariantCulture,
                $"; the row has {others + 1} versions now, which 'raftctl conflict list' shows"
            );

    private static string ReplicasSuffix(CopyCount? copies) =>
        copies is { } count
            ? string.Create(CultureInfo.InvariantCulture, $", on {count.Having} of {count.Total} disks")
            : "";

    internal static Task PrintAsync(CommandContext context, string line, bool replayed) =>
        context.Terminal.Out.WriteLineAsync(replayed ? line + " (done before, under the same idempotency key)" : line);
}
