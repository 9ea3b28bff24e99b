using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Serves the requests for one row of a table without a leader. It checks rights and input, and calls
/// <see cref="LeaderlessRows"/>, which runs the quorum protocol. <c>ReplicaRowRequests.Expiry.cs</c> serves the change
/// of a row's TTL.
/// </summary>
/// <remarks>
/// These tables store no outcomes under idempotency keys. Instead, a client reports whether an attempt may be a retry,
/// in a <see cref="RetryInfo"/>, which is null for a client that does not. A key only tells the replicas which attempts
/// belong to the same write, so that they can reject a delayed attempt after its retry.
/// <para>
/// A context is a token from an earlier read, sent in <c>Raft-Resolve</c>: the versions that a write replaces. A step
/// is one change of a patch, such as an addition to a sum column, which adds up the changes of concurrent writers.
/// </para>
/// </remarks>
internal static partial class ReplicaRowRequests
{
    /// <summary>Responds with a row, or with all of its versions.</summary>
    public static async ValueTask ReadAsync(
        RequestContext request,
        Table table,
        byte[] key,
        RowOptions options,
        bool allVersions
    )
    {
        if (RequestAccess.CheckKeys(request, TouchedKeys.Row(table.Name, key, writes: false)) is { } forbidden)
        {
            await request.RejectAsync(forbidden);
            return;
        }

        using var deadline = request.StartDeadline();

        // The meter charges the record that is read to the caller's limits.
        var metered = options with
        {
            Meter = request,
        };
        // A read that names a consistency other than local may need more replicas than r, to overlap every write.
        var outcome = OverlappingRead.AppliesTo(request)
            ? await OverlappingRead.RowAsync(request, table, key, metered, deadline)
            : await request.Node.Get<LeaderlessNode>().Rows.ReadAsync(table, key, metered, deadline.Token);
        if (outcome is not RowOutcome.Found found)
        {
            await request.RespondAsync(new Result.Rejected(ReplicaRejections.Of(outcome)));
        }
        else if (allVersions)
        {
            var versions = LeaderlessConflicts.ToView(request, table, key, found);
            await request.RespondAsync(new Result.VersionsFound(table, versions));
        }
        else
        {
            await request.RespondAsync(new ReplicaRowFound(table, found));
        }
    }

    /// <summary>
    /// Writes a row. If there is no key, it generates one; a retry is then rejected, because it could add a second row.
    /// An import has a higher size limit, because patches and merges can grow a stored row beyond <c>--max-value</c>.
    /// </summary>
    public static ValueTask PutAsync(
        RequestContext request,
        Table table,
        byte[]? key,
        JsonElement value,
        long? ttlMs,
        RetryInfo? retry,
        RowOptions options,
        bool isImport = false
    )
    {
        if (key is null && retry is { MayBeRetry: true })
        {
            return request.RejectAsync(ReplicaRejections.RetryWithGeneratedKey());
        }

        if (PutAddsToSums(request, table) && RejectKeyWithoutRetryInfo(request, retry) is { } rejected)
        {
            return request.RejectAsync(rejected);
        }

        var now = request.Node.Time.GetUtcNow();
        if (RowInput.Read(table.Definition, value, new DefaultsContext(now), out var row) is { } inputError)
        {
            return request.RejectAsync(Rejections.OfInput(inputError));
        }

        // The JSON writer escapes an emoji as 12 bytes. Stored as 4 bytes of UTF-8, the row may still fit.
        if (row.Length > request.Node.Options.MaxValue)
        {
            row = JsonText.WithoutEscapedPairs(row);
        }

        if (RowLimits.Check(request, ref row, isImport) is { } tooLong)
        {
            return request.RejectAsync(tooLong);
        }

        var generatedKey = key is null ? Guid.CreateVersion7(now).ToString() : null;
        var write = new RequestedWrite
        {
            Value = row,
            TtlMs = ttlMs,
            Retry = retry,
        };
        return WriteAndRespondAsync(
            request,
            table,
            key ?? Encoding.ASCII.GetBytes(generatedKey!),
            write,
            options,
            generatedKey
        );
    }

    /// <summary>
    /// Changes parts of a row in a table with <c>"conflicts":"merge"</c>, by a JSON merge patch or a list of steps.
    /// </summary>
    public static ValueTask PatchAsync(
        RequestContext request,
        Table table,
        byte[] key,
        JsonElement patch,
        long? ttlMs,
        RetryInfo? retry,
        RowOptions options
    )
    {
        if (table.Definition.Conflicts != ConflictRule.Merge)
        {
            return request.RejectAsync(ReplicaRejections.NoPatch(table));
        }

        if (RowSteps.Read(table.Definition, patch, out var steps) is { } inputError)
        {
            return request.RejectAsync(Rejections.OfInput(inputError));
        }

        if (CheckSteps(request, steps, retry) is { } problem)
        {
            return request.RejectAsync(problem);
        }

        var write = BuildWrite(request, table, steps) with { TtlMs = ttlMs, Retry = retry };
        return WriteAndRespondAsync(request, table, key, write, options);
    }

    /// <summary>Removes a row, by a write that has neither a value nor steps.</summary>
    public static ValueTask DeleteAsync(
        RequestContext request,
        Table table,
        byte[] key,
        RetryInfo? retry,
        RowOptions options
    ) => WriteAndRespondAsync(request, table, key, new RequestedWrite { Retry = retry }, options);

    /// <summary>
    /// Returns the error for options that can't be combined with these steps; null if there is none. An addition to a
    /// sum or a removal by index can't rely on an idempotency key, and no step takes a context.
    /// </summary>
    public static Problem? CheckSteps(RequestContext request, List<RowStep> steps, RetryInfo? retry)
    {
        if (steps.Exists(static step => step.CountsTwice()) && RejectKeyWithoutRetryInfo(request, retry) is { } problem)
        {
            return problem;
        }

        return ReplicaRejections.RejectContext(request);
    }

    /// <summary>
    /// Builds the write for these steps, with the defaults that they start from if the row is missing.
    /// </summary>
    public static RequestedWrite BuildWrite(RequestContext request, Table table, List<RowStep> steps) =>
        new()
        {
            Steps = steps,
            Defaults = RowSteps.DefaultsFor(
                table.Definition,
                steps,
                new DefaultsContext(request.Node.Time.GetUtcNow())
            ),
            MaxValueLength = request.Node.Options.MaxValue,
        };

    /// <summary>
    /// Performs a write whose rights were already checked, also for <c>ReplicaTransaction</c>. A large write first
    /// waits for a permit, which limits how many run at once.
    /// </summary>
    public static async ValueTask<RowOutcome> WriteAsync(
        RequestContext request,
        Table table,
        byte[] key,
        RequestedWrite write,
        RowOptions options
    )
    {
        using var deadline = request.StartDeadline();
        if (await FloorWait.RunAsync(request, deadline) is { } why)
        {
            return new RowOutcome.BelowFloor(why);
        }

        var rows = request.Node.Get<LeaderlessNode>().Rows;
        var prepared = WithRequestOptions(request, write);

        // Unless the newest version simply replaces the row, the write stores the row's other content again.
        options = WithAttemptAndMeter(request, table, key, write.Retry, options) with
        {
            RewritesRecord = table.Definition.Conflicts != ConflictRule.Newest,
        };
        return WriteThrottle.IsNeeded(request, prepared.Length)
            ? await WriteWithPermitAsync(request, table, key, prepared, options, deadline)
            : await rows.WriteAsync(table, key, prepared, options, deadline.Token);
    }

    /// <summary>
    /// Whether a duplicate of a put would count twice. With a context (the header <c>Raft-Resolve</c>), a put adds to
    /// each sum column the difference between its value and the one that the client has read.
    /// </summary>
    private static bool PutAddsToSums(RequestContext request, Table table) =>
        request.Options.Replicas?.Resolve is not null
        && table.Definition.Forms.Values.Any(static form => form.Rule == ColumnRule.Sum);

    private static ValueTask<RowOutcome> WriteWithPermitAsync(
        RequestContext request,
        Table table,
        byte[] key,
        RequestedWrite write,
        RowOptions options,
        Deadline deadline
    )
    {
        var node = request.Node;
        // Record the time before the wait, because the age of a retry's first attempt must include it.
        var prepared = write with
        {
            ArrivedAt = node.Time.GetTimestamp(),
        };
        return node.Get<LeaderlessTables>()
            .Throttle.RunAsync(
                request,
                prepared.Length,
                () =>
                    node.Get<LeaderlessNode>().Rows.WriteAsync(table, key, prepared, options, deadline.Token).AsTask(),
                // The outcome if no permit arrives in time.
                static () => new RowOutcome.Busy(),
                deadline,
                // A w from the request or the table may exceed a majority. Such a write is slow while a replica is
                // down, so it waits in a separate queue, where it does not delay the others.
                waitsForAll: options.WithDefaultsOf(table).W is not null
            );
    }

    /// <summary>
    /// Guards a change of a sum. A client that sends an idempotency key but no <see cref="RetryInfo"/> expects a retry
    /// to get the stored outcome. These tables store none, so the retry would count twice.
    /// </summary>
    private static Problem? RejectKeyWithoutRetryInfo(RequestContext request, RetryInfo? retry) =>
        request.Options.IdempotencyKey is null || retry is not null
            ? null
            : Problem.Malformed(
                HeaderNames.IdempotencyKey,
                "a leaderless table keeps no idempotency keys, so a change of a sum or a removal by index that is "
                    + "sent again would count twice; nothing was done. Leave the key out, and send the request once"
            );

    // Attempt identifies this attempt by the write's idempotency key, so that it does nothing once the client has
    // retried. Meter charges the caller's rate limits for the stored row that the write reads.
    private static RowOptions WithAttemptAndMeter(
        RequestContext request,
        Table table,
        byte[] key,
        RetryInfo? retry,
        RowOptions options
    ) =>
        options with
        {
            Attempt = WriteAttempt.Of(table.Created, key, request.Options.IdempotencyKey, retry),
            Meter = request,
        };

    // Adds the request's context (the versions that the write replaces) and its cancellation.
    private static RequestedWrite WithRequestOptions(RequestContext request, RequestedWrite write) =>
        write with
        {
            Context = request.Options.Replicas?.Resolve,
            // A client with an idempotency key may retry at another node after it disconnects. This attempt must then
            // stop, or it could undo a later write.
            Abandoned = request.Options.IdempotencyKey is null ? default : request.Aborted,
        };

    private static async ValueTask WriteAndRespondAsync(
        RequestContext request,
        Table table,
        byte[] key,
        RequestedWrite write,
        RowOptions options,
        string? generatedKey = null
    )
    {
        // A token with a storage quota (maxBytes) may only delete, because no node knows the size of such a table.
        var isDelete = write is { Value: null, Steps: null };
        var forbidden =
            RequestAccess.CheckKeys(request, TouchedKeys.Row(table.Name, key, writes: true))
            ?? (isDelete ? null : StoredBytes.RejectLeaderless(request, table.Name, key));
        if (forbidden is not null)
        {
            await request.RejectAsync(forbidden);
            return;
        }

        var outcome = await WriteAsync(request, table, key, write, options);
        await request.RespondAsync(ResultOf(table, outcome, write.Retry, generatedKey));
    }

    private static Result ResultOf(Table table, RowOutcome outcome, RetryInfo? retry, string? generatedKey = null) =>
        outcome switch
        {
            RowOutcome.Written written => new ReplicaRowWritten(table.Name, generatedKey, written),
            RowOutcome.Removed removed => new ReplicaRowRemoved(removed),
            // An earlier attempt may have found the row, and removed it, so the outcome is unknown.
            RowOutcome.Absent when retry is { MayBeRetry: true } => new Result.Rejected(
                ReplicaRejections.AbsentAfterAttempt()
            ),
            _ => new Result.Rejected(ReplicaRejections.Of(outcome)),
        };
}
