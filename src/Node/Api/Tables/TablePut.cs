using System.Diagnostics.CodeAnalysis;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.Node.Api;

/// <summary>
/// Creates a table, or changes its definition. The leader merges the requested definition with the stored one, decides
/// with which other clusters (sites) it is shared and which members store it, and proposes the result on condition that
/// the stored definition is unchanged.
/// </summary>
/// <remarks>
/// The settings of a table without a leader (<c>Leaderless</c>) have <c>N</c>, the number of replicas of a row. Such a
/// table is either stored on every voter, and then <c>Partitions</c> is 0, or it is placed: each row is on n members.
/// For a new table in a cluster with five voters, a request means:
/// <code>
/// "n":"all"                          on every voter
/// "n":3, or "n":5 with partitions    placed
/// "n":5 without partitions           ambiguous: placed if the cluster has no read replica
/// </code>
/// <see cref="DecideAsync"/> settles the placement first, because it may have to wait. <see cref="Prepare"/> then
/// builds the transaction, and <see cref="Conclude"/> the response.
/// </remarks>
/// <param name="isForced">Whether this site overrules a lost site in a change of the sharing.</param>
internal partial class TablePut(string table, RequestedDefinition specified, bool isForced) : Write
{
    private const string PlacedAtVoters =
        "n is the number of voters, and the table is sharded, so a read replica that joins later gets rows unless "
        + "it has --weight 0. For a replica on every voter and no other member, create the table with "
        + "\"n\":\"all\"";

    private readonly byte[] _key = Encoding.UTF8.GetBytes(table);

    // Whether the request wants a placed table, and there is an id for one.
    private bool _mayPlace;

    // Set by Prepare: whether the table was shared with other sites, and the new definition ends that.
    private bool _endsSharing;

    // Whether a new table is placed although the caller may have meant all voters: n is their number, and the request
    // names no partitions.
    private bool _isPlacedAtVoters;

    // The warnings and the retained settings, for the response.
    private DefinitionNotes _notes = DefinitionNotes.None;

    // Some changes of columns need a check of all rows, which is too slow for Prepare. Prepare then sets _neededCheck
    // and rejects the write as Outdated. DecideAsync runs that check as _check, and calls Prepare again.
    private RowCheck? _neededCheck;
    private RowCheck? _check;

    /// <summary>Whether a new <see cref="NamedColumn"/> starts empty even if it was only omitted.</summary>
    public bool Erases { get; init; }

    protected string TableName => table;

    /// <summary>The columns in which the request has erased hidden values.</summary>
    protected SortedSet<string> Erased { get; } = new(StringComparer.Ordinal);

    /// <summary>The one column that the request adds, changes or drops; null for a whole definition.</summary>
    protected virtual string? NamedColumn => null;

    /// <summary>Whether the request ensures the table, and so must erase nothing.</summary>
    protected virtual bool Ensures => false;

    /// <summary>Derives the requested definition from the current one, if it depends on that.</summary>
    protected virtual Problem? Specify(Table? existing, ref RequestedDefinition requested) => null;

    /// <summary>
    /// Lets a change that ends the sharing pass on a low disk. That frees space: it releases the history that other
    /// sites hold, and a table can be dropped only once it is not shared.
    /// </summary>
    public override bool FreesHistory => _endsSharing;

    /// <summary>Finds out whether the table may be placed, and then proposes the definition.</summary>
    public override async ValueTask<Decision> DecideAsync(
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    )
    {
        // An error is ignored here, because this node's table may be stale. Prepare calls this again, and reports it.
        var existing = RequestRouter.Find(request.Node, table);
        _ = Specify(existing, ref specified);
        var namesRevision = request.Options is { IfMatch.Any: false };
        if (
            existing is not null
            && await request.Node.Sites.PrepareSharingAsync(existing, specified, namesRevision, isForced, deadline)
                is { } behind
        )
        {
            return new Decision(Proposal: null, behind);
        }

        // Only a table without a leader whose n is a number, and not "all", can be placed.
        if (specified.Definition.Leaderless is { N: > 0 } requested && request.Node.Leaderless is { } leaderless)
        {
            var hasId = existing is not null || HasPlacedTableIdsLeft(request.Node);
            _mayPlace = hasId && WantsPlacement(request, requested, leaderless.Voters);
            if (_mayPlace)
            {
                // The first layout needs to know which members respond. Leave half of the time for the proposal.
                await leaderless.PollMembersAsync(deadline.Remaining / 2, deadline.Token);
            }
        }

        // Outdated means that the rows must be checked first, or that the definition changed during a check.
        var decision = await base.DecideAsync(request, key, deadline);
        while (ReferenceEquals(decision.Rejection, RowCheck.Outdated) && !deadline.IsExpired)
        {
            // Each step of the check must be applied before the next one.
            if (request.Options.Durability == Durability.Leader)
            {
                request.Options.Durability = Durability.Quorum;
            }

            (_check, _neededCheck) = (_neededCheck, null);
            try
            {
                var failure = _check is null ? null : await _check.RunAsync(deadline);
                Erased.UnionWith(_check?.Erased ?? []);
                decision = failure ?? await base.DecideAsync(request, key, deadline);
            }
            finally
            {
                _check?.End();
                _check = null;
            }
        }

        return decision;
    }

    /// <summary>Finds the rejection that the request would get, and proposes nothing.</summary>
    public async ValueTask<Problem?> RehearseAsync(RequestContext request, Deadline deadline)
    {
        _ = Specify(RequestRouter.Find(request.Node, table), ref specified);
        if (specified.Definition.Leaderless is { N: > 0 } requested && request.Node.Leaderless is { } leaderless)
        {
            _mayPlace = WantsPlacement(request, requested, leaderless.Voters);
            await leaderless.PollMembersAsync(deadline.Remaining / 2, deadline.Token);
        }

        var rejection = Prepare(request).Rejection;
        try
        {
            return _neededCheck is null
                ? rejection
                : (await _neededCheck.RunAsync(deadline, isDryRun: true))?.Rejection;
        }
        finally
        {
            _neededCheck?.End();
        }
    }

    /// <summary>Decides the definition, checks it against indexes and rows, and builds the transaction.</summary>
    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        var existing = request.Node.Definitions.FindWithQuota(rows, table, rows.Position.Revision);
        if (Specify(existing, ref specified) is { } unspecified)
        {
            return Plan.Reject(unspecified);
        }

        if (
            DecideDefinition(request, rows, existing, out var definition, out var checks, out var further) is
            { } rejection
        )
        {
            return Plan.Reject(rejection);
        }

        _endsSharing = existing is { Definition.Sites.IsEmpty: false } && definition.Sites.IsEmpty;
        CollectWarnings(request, rows, existing, definition);

        definition = definition with
        {
            IsEnsured = Ensures || existing is { Definition.IsEnsured: true },
            FormerColumns = FormerColumn.After(
                existing?.Definition,
                definition,
                rows.Position.Revision,
                NamedColumn,
                Erases
            ),
        };
        var stored = DefinitionWriter.Stored(definition);
        Problem? ofIndexes = null;
        if (existing is not null && PreconditionHolds(request, existing))
        {
            ofIndexes = IndexChecks.CheckDefinition(rows, table, stored, widens: true);

            // The entries of a widened index stay right only if no hidden null appears.
            var widens = IndexChecks.CheckDefinition(rows, table, stored, widens: false) is not null;
            var suspected = widens ? ValueKinds.Nulls : ValueKinds.None;
            checks.AddRange([
                .. DefinitionChange.Exposures(existing.Definition, definition, suspected, restores: !Ensures, checks),
            ]);
            further = widens ? [.. further, new Operation.WidenIndexes(table)] : further;
        }

        if ((ofIndexes ?? CheckMemory(request, rows, existing, stored.Length)) is { } problem)
        {
            return Plan.Reject(problem);
        }

        if (checks.Count > 0 && _check?.Covers(existing) != true)
        {
            _neededCheck = new RowCheck(request, existing!, checks) { MayErase = !Ensures };
            return Plan.Reject(RowCheck.Outdated);
        }

        further = [.. further, .. ProtectedDrops.TrackColumns(rows, table, existing?.Definition, definition)];
        if (further.Length + 2 > Transaction.MaximumOperations)
        {
            return Plan.Reject(TableConflict(new("columns", "changes too many columns at once: use two requests")));
        }

        // If the caller's precondition fails, Else reads the definition's row, so that the error can name its revision.
        var define = new Transaction(
            Requires: [new TableRequirement(table, RevisionOf(existing))],
            If: Condition.From(SystemTables.Tables, _key, PreconditionOf(request, existing)) is { } condition
                ? [condition]
                : [],
            Then: [new Operation.Put(SystemTables.Tables, _key, stored, SystemTables.ContentType), .. further],
            Else: [new Operation.Range(SystemTables.Tables, _key, (byte[])[.. _key, 0], Limit: 1, KeysOnly: true)]
        );
        return Plan.Propose(EntryCodec.EncodeTransaction(define));
    }

    /// <summary>Completes the caller's definition, step by step. The first rejection ends that.</summary>
    /// <param name="existing">The table; null if it is new.</param>
    /// <param name="checks">The changes of columns that a <see cref="RowCheck"/> must verify on all rows.</param>
    /// <param name="layout">What stores the first layout of a new sharded table.</param>
    private Problem? DecideDefinition(
        RequestContext request,
        IRowReader rows,
        Table? existing,
        out TableDefinition definition,
        out List<ColumnCheck> checks,
        out Operation[] layout
    )
    {
        (definition, checks, layout) = (specified.Definition, [], []);
        var before = existing?.Definition;
        return TableConflict(Ensures ? ProtectedDrops.CheckEnsure(rows, table, before, definition) : null)
            ?? TableConflict(existing is null ? null : MergeWithExisting(request, existing, ref definition, ref checks))
            ?? DecidePlacement(request, existing, ref definition, out layout)
            ?? TableConflict(request.Node.Sites.DecideSharing(rows, existing, specified, isForced, ref definition))
            ?? TableConflict(
                PreconditionHolds(request, existing)
                    ? MergeDefinition.CheckColumns(before, definition, rows.SizeOf(table), checks)
                    : null
            );
    }

    /// <summary>Lets the caller's definition inherit the formats and the sharing, and validates the change.</summary>
    private ValidationError? MergeWithExisting(
        RequestContext request,
        Table existing,
        ref TableDefinition definition,
        ref List<ColumnCheck> checks
    )
    {
        var before = existing.Definition;
        var omitsSharing = !before.Sites.IsEmpty && specified is { HasSites: false, Definition.Leaderless: null };
        var namesRevision = request.Options is { IfMatch.Any: false };
        var error =
            DefinitionChange.KeepFormats(before, ref definition)
            ?? (omitsSharing ? request.Node.Sites.InheritSharing(before, namesRevision, ref definition) : null);

        // A failed precondition is left to the transaction, which reports it instead of an error in the change.
        if (error is not null || !PreconditionHolds(request, existing))
        {
            return error;
        }

        return DefinitionChange.DecideRequest(
            existing,
            emptyColumn: NamedColumn is { } name && FormerColumn.StartsEmpty(before, name, Erases) ? name : null,
            isDeliberate: NamedColumn is not null || namesRevision,
            ref definition,
            out checks
        );
    }

    /// <summary>Remembers what the response and the log will say about the new definition.</summary>
    private void CollectWarnings(RequestContext request, IRowReader rows, Table? existing, TableDefinition definition)
    {
        _isPlacedAtVoters =
            existing is null
            && definition.Leaderless is { Partitions: > 0 }
            && specified.Definition.Leaderless is { Partitions: 0 } requested
            && requested.N == request.Node.Leaderless?.Voters;
        _notes = DefinitionNotes.Of(specified, existing?.Definition, definition);
        var hidden = HiddenColumns.WarningsOf(rows, table, existing?.Definition, definition);
        var erased = Erased.Select(static name => $"the hidden values of a former column {name} were erased");
        _notes = _notes with { Warnings = _notes.Warnings.AddRange(hidden).AddRange(erased) };
    }

    /// <summary>
    /// Rejects a definition with which those of all tables would no longer fit into memory. Ending the sharing is
    /// always allowed.
    /// </summary>
    private Problem? CheckMemory(RequestContext request, IRowReader rows, Table? existing, int storedLength)
    {
        var growth = Definitions.BytesOf(table, storedLength) - (existing?.Bytes ?? 0);
        var max = request.Node.Definitions.MaxBytes;
        var needsCheck = growth > 0 && !_endsSharing && PreconditionHolds(request, existing);
        if (!needsCheck || Definitions.BytesIn(rows) + growth <= max)
        {
            return null;
        }

        return new Problem(
            ProblemCode.TooLarge,
            $"the definitions of all tables would take more than {ByteSize.Format(max)}, which is 1/32 of the "
                + "node's heap; nothing was done: drop tables, shorten defaults, or give the nodes more memory"
        );
    }

    /// <summary>
    /// Whether the caller's If-Match or If-None-Match holds. If not, the checks that use this are skipped, so that the
    /// transaction reports the failed precondition, and not an error that follows from it.
    /// </summary>
    private bool PreconditionHolds(RequestContext request, Table? existing) =>
        PreconditionOf(request, existing).Accepts(RevisionOf(existing));

    /// <summary>
    /// The caller's If-Match or If-None-Match. After a check of the rows there is none: it held before the check, and
    /// the check itself has given the definition a new revision.
    /// </summary>
    private Precondition PreconditionOf(RequestContext request, Table? existing) =>
        _check?.Covers(existing) == true ? Precondition.None : request.Options.When;

    /// <summary>The revision of a table's definition; 0 if there is no table.</summary>
    private static long RevisionOf(Table? existing) => existing?.Revision ?? 0;

    [return: NotNullIfNotNull(nameof(error))]
    public static Problem? TableConflict(ValidationError? error) =>
        error is null ? null : new(ProblemCode.TableConflict, $"{error.Path} {error.Detail}", error.Path);

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Succeeded: true, Results: [OperationResult.Written written, ..] } done => Defined(
                request,
                done.Revision,
                written.Version
            ),
            Outcome.Transacted { Succeeded: false } rejected => new Result.Rejected(
                TableRejection.Of(request, rejected)
            ),
            _ => throw Expect.Unhandled(outcome),
        };

    protected virtual Result Defined(RequestContext request, long revision, long version)
    {
        // Most callers who specify such an n want a placed table, so this warning is logged but left out of the
        // response.
        var warnings = _isPlacedAtVoters ? _notes.Warnings.Add(PlacedAtVoters) : _notes.Warnings;
        // A retry that got the stored outcome logs nothing again.
        foreach (var warning in request.IsReplayed ? [] : warnings)
        {
            OperatorWarnings.Defined(request.Node.Log, table, warning);
        }

        // The built-in kv exists even before its first definition.
        return new Result.TableDefined(revision, version, Existed: table == TableNames.KeyValue, _notes);
    }
}
