using System.Text;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Replication.Leaderless;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Api;

/// <summary>
/// Serves the requests for one row of a table without a leader. It checks rights and input, and calls
/// <see cref="LeaderlessRows"/>, which runs the quorum protocol.
/// </summary>
internal static class CopyRowRequests
{
    /// <summary>Responds with a row, or with all of its versions.</summary>
    public static async ValueTask ReadAsync(
        RequestContext request, Table table, byte[] key, RowOptions options, bool allVersions)
    {
        if (RequestAccess.OfKeys(request, TouchedKeys.Row(table.Name, key, writes: false)) is { } forbidden)
        {
            await request.RefuseAsync(forbidden);
            return;
        }

        using var deadline = request.StartDeadline();
        var outcome = await request.Node.Leaderless!.Rows.ReadAsync(table, key, options, deadline.Token);
        await request.AnswerAsync(outcome is not RowOutcome.Found found ? new Result.Refused(CopyRefusals.Of(outcome))
            : allVersions ? new Result.VersionsFound(table, CopiedVersions.Show(request, table, key, found))
            : new Result.CopyFound(table, found));
    }

    /// <summary>Writes a row. If there is no key, it generates one.</summary>
    public static ValueTask PutAsync(
        RequestContext request, Table table, byte[]? key, JsonElement value, long? ttlMs, Repetition? repetition,
        RowOptions options, bool isImport = false)
    {
        if (key is null && repetition is { MayBeRepeat: true })
        {
            return request.RefuseAsync(CopyRefusals.NoSecondRow());
        }

        var hasSums = request.Options.Copies?.Resolve is not null
            && table.Definition.Forms.Values.Any(static form => form.Rule == ColumnRule.Sum);
        if (hasSums && RefuseKey(request, repetition) is { } refused)
        {
            return request.RefuseAsync(refused);
        }

        var now = request.Node.Time.GetUtcNow();
        if (RowInput.Read(table.Definition, value, new Moment(now), out var row) is { } fault)
        {
            return request.RefuseAsync(Refusals.OfInput(fault));
        }

        if (row.Length > request.Node.Options.MaxValue)
        {
            row = JsonText.WithoutEscapedPairs(row);
        }

        if (RowLimits.Check(request, ref row, isImport) is { } tooLong)
        {
            return request.RefuseAsync(tooLong);
        }

        var made = key is null ? Guid.CreateVersion7(now).ToString() : null;
        var write = new WantedWrite { Value = row, TtlMs = ttlMs, Repetition = repetition };
        return AnswerAsync(request, table, key ?? Encoding.ASCII.GetBytes(made!), write, options, made);
    }

    /// <summary>Changes parts of a merged row, by a merge patch or a list of steps.</summary>
    public static ValueTask PatchAsync(
        RequestContext request, Table table, byte[] key, JsonElement patch, long? ttlMs, Repetition? repetition,
        RowOptions options)
    {
        if (table.Definition.Conflicts != ConflictRule.Merge)
        {
            return request.RefuseAsync(CopyRefusals.NoPatch(table));
        }

        var fault = RowSteps.Read(table.Definition, patch, out var steps);
        return (fault is null ? CheckSteps(request, steps, repetition) : Refusals.OfInput(fault)) is { } problem
            ? request.RefuseAsync(problem)
            : AnswerAsync(request, table, key,
                Change(request, table, steps) with { TtlMs = ttlMs, Repetition = repetition }, options);
    }

    /// <summary>Removes a row.</summary>
    public static ValueTask DeleteAsync(
        RequestContext request, Table table, byte[] key, Repetition? repetition, RowOptions options) =>
        AnswerAsync(request, table, key, new WantedWrite { Repetition = repetition }, options);

    /// <summary>
    /// Changes when a row expires: <paramref name="ttlMs"/> from now, never for 0, or after the table's default TTL for
    /// null.
    /// </summary>
    public static async ValueTask MoveExpiryAsync(
        RequestContext request, Table table, byte[] key, long? ttlMs, Repetition? repetition, RowOptions options)
    {
        using var deadline = request.StartDeadline();
        var ttl = ttlMs ?? table.Definition.Leaderless!.TtlMs;
        var problem = RequestAccess.OfKeys(request, TouchedKeys.Row(table.Name, key, writes: true))
            ?? (ttlMs is null && ttl == 0 ? CopyRefusals.NoTtl(table) : null)
            ?? CopyRefusals.OfContext(request);
        var early = problem is not null ? new Result.Refused(problem) : await RaiseStateVersionAsync(request, deadline);
        if (early is not null)
        {
            await request.AnswerAsync(early);
            return;
        }

        var outcome = await request.Node.Leaderless!.Rows.MoveExpiryAsync(
            table, key, ttl, WithAttempt(request, table, key, repetition, options), repetition, deadline.Token);
        await request.AnswerAsync(ResultOf(table, outcome, repetition));
    }

    /// <summary>Returns the error for options that can't be combined with these steps; null if there is none.</summary>
    public static Problem? CheckSteps(RequestContext request, List<RowStep> steps, Repetition? repetition) =>
        (steps.Exists(static step => step.Kind == StepKind.Add) ? RefuseKey(request, repetition) : null)
            ?? CopyRefusals.OfContext(request);

    /// <summary>Builds the write that applies the steps.</summary>
    public static WantedWrite Change(RequestContext request, Table table, List<RowStep> steps) => new()
    {
        Steps = steps,
        Defaults = RowSteps.DefaultsFor(table.Definition, steps, new Moment(request.Node.Time.GetUtcNow())),
        LongestValue = request.Node.Options.MaxValue,
    };

    /// <summary>Performs a write whose rights were already checked. A large write first waits for a permit.</summary>
    public static async ValueTask<RowOutcome> WriteAsync(
        RequestContext request, Table table, byte[] key, WantedWrite write, RowOptions options)
    {
        using var deadline = request.StartDeadline();
        var rows = request.Node.Leaderless!.Rows;
        var wanted = Complete(request, table, write);
        var attempt = WithAttempt(request, table, key, write.Repetition, options);
        return WriteTurns.IsNeeded(request, wanted.Length)
            ? await WriteInTurnAsync(request, table, key, wanted, attempt, deadline)
            : await rows.WriteAsync(table, key, wanted, attempt, deadline.Token);
    }

    private static ValueTask<RowOutcome> WriteInTurnAsync(
        RequestContext request, Table table, byte[] key, WantedWrite write, RowOptions options, Deadline deadline)
    {
        var node = request.Node;
        var wanted = write with { ArrivedAt = node.Time.GetTimestamp() };
        return node.LeaderlessTurns.RunAsync(
            request,
            wanted.Length,
            () => node.Leaderless!.Rows.WriteAsync(table, key, wanted, options, deadline.Token).AsTask(),
            static () => new RowOutcome.Busy(),
            deadline,
            waitsForAll: options.In(table).W is not null);
    }

    /// <summary>
    /// Rejects an idempotency key unless the client marks its retries. Such a client would rely on deduplication, which
    /// these tables can't provide for sums.
    /// </summary>
    private static Problem? RefuseKey(RequestContext request, Repetition? repetition) =>
        request.Options.IdempotencyKey is null || repetition is not null
        ? null
        : Problem.Malformed(
            HeaderNames.IdempotencyKey,
            "a table without a leader keeps no idempotency keys, so a change of a sum that is sent again would count "
            + "twice; nothing was done. "
            + "Leave the key out, and send the request once");

    private static RowOptions WithAttempt(
        RequestContext request, Table table, byte[] key, Repetition? repetition, RowOptions options) =>
        options with { Attempt = WriteAttempt.Of(table.Created, key, request.Options.IdempotencyKey, repetition) };

    private static WantedWrite Complete(RequestContext request, Table table, WantedWrite write) => write with
    {
        Context = request.Options.Copies?.Resolve,
        Abandoned = request.Options.IdempotencyKey is null ? default : request.Aborted,
        MayBranch = table.Definition.Conflicts == ConflictRule.Merge
            && request.Node.Consensus.StateVersion >= EntryFormats.OfBranches,
    };

    private static async ValueTask AnswerAsync(
        RequestContext request, Table table, byte[] key, WantedWrite write, RowOptions options, string? made = null)
    {
        if (RequestAccess.OfKeys(request, TouchedKeys.Row(table.Name, key, writes: true)) is { } forbidden)
        {
            await request.RefuseAsync(forbidden);
            return;
        }

        var outcome = await WriteAsync(request, table, key, write, options);
        await request.AnswerAsync(ResultOf(table, outcome, write.Repetition, made));
    }

    private static Result ResultOf(
        Table table, RowOutcome outcome, Repetition? repetition, string? made = null) => outcome switch
        {
            RowOutcome.Written written => new Result.CopyWritten(table.Name, made, written),
            RowOutcome.Removed removed => new Result.CopyRemoved(removed),
            RowOutcome.Absent when repetition is { MayBeRepeat: true } =>
                new Result.Refused(CopyRefusals.AbsentAfterAttempt()),
            _ => new Result.Refused(CopyRefusals.Of(outcome)),
        };

    /// <summary>
    /// Older nodes can't read a changed expiry. So this proposes a no-op entry in the newer format, which the leader
    /// accepts only if no such node is a member.
    /// </summary>
    /// <returns>
    /// The response, if the request is rejected or the leader has served it; null if the caller should continue.
    /// </returns>
    private static async ValueTask<Result?> RaiseStateVersionAsync(RequestContext request, Deadline deadline)
    {
        if (request.Node.Consensus.StateVersion >= EntryFormats.OfMovedExpiry)
        {
            return null;
        }

        var nothing = Transaction.Of(
            new Operation.Range(SystemTables.Tables, default, default, Limit: 1, KeysOnly: true));
        var entry = EntryCodec.EncodeTransactionOf(EntryFormats.OfMovedExpiry, nothing);
        return await ProposalPath.RunAsync<Result?>(request, entry, removesMany: false, deadline, ConcludeRaise);
    }

    private static Result? ConcludeRaise(RequestContext request, Proposal? proposal, Result? result) => proposal switch
    {
        null => result,
        Proposal.Done => null,
        Proposal.TooNew => new Result.Refused(Refusals.OfProposal(proposal, isRepeatable: true)!),
        _ => new Result.Refused(new Problem(
            ProblemCode.NoLeader,
            $"the first move of an expiry needs a leader, which raises the state version to "
            + $"{EntryFormats.OfMovedExpiry}; nothing was done")
        { Retryable = true }),
    };
}
