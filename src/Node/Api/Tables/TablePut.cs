using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Replication.Leaderless;
using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Api;

/// <summary>
/// Creates a table, or changes its definition. The leader merges the requested definition with the stored one, decides
/// its sharing and its placement, and proposes the result on condition that the stored one is unchanged.
/// </summary>
/// <param name="table">The table's name.</param>
/// <param name="specified">The definition as the caller sent it.</param>
/// <param name="isForced">Whether this site overrules a lost site in a change of the sharing.</param>
internal sealed class TablePut(string table, RequestedDefinition specified, bool isForced) : Write
{
    private const string PlacedAtVoters =
        "n is the number of voters, and the table is placed, so a read replica that joins later gets rows unless it "
        + "has --weight 0. For a replica on every voter and no other member, make the table with \"n\":\"all\"";

    private readonly byte[] _key = Encoding.UTF8.GetBytes(table);

    // Whether the request wants a placed table, and the cluster supports one.
    private bool _mayPlace;
    private bool _endsSharing;

    // Whether a new table is placed although the caller may have meant all voters: n is their number, and the request
    // names no partitions.
    private bool _isPlacedAtVoters;

    // The warnings and the retained settings, for the response.
    private DefinitionNotes _notes = DefinitionNotes.None;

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
        // A table without a leader and with a numeric n may be placed, which needs a newer state version. Find out
        // whether placement is possible, and poll the members for the first layout.
        if (specified.Definition.Leaderless is { N: > 0 } requested && request.Node.Leaderless is { } node)
        {
            // AllowAsync raises the state version for an entry format, and returns the rejection or null. In a new
            // cluster this first call decides the state version, on which the meaning of n depends.
            var rejection = await request.Node.Consensus.AllowAsync(EntryFormats.OfLeaderless, deadline.Token);
            if (rejection is null && WantsPlacement(request, requested, node.Replicas))
            {
                rejection = await request.Node.Consensus.AllowAsync(EntryFormats.OfPlacement, deadline.Token);
                // A placed table's id is the revision that creates it, and such ids have a limit. That revision is not
                // known yet, so a quarter of the range is left as a margin.
                _mayPlace =
                    rejection is null && request.Node.Store.Applied.Revision < StorageKeys.PlacedTableIdLimit / 4 * 3;
            }

            // TooNew means that some members are too old. The write then continues without placement.
            if (rejection is not (null or Proposal.TooNew))
            {
                return new Decision(Proposal: rejection, Rejection: null);
            }

            if (_mayPlace)
            {
                // Leave half of the time for the proposal.
                await node.Placement.PollMembersAsync(deadline.Remaining / 2, deadline.Token);
            }
        }

        return await base.DecideAsync(request, key, deadline);
    }

    /// <inheritdoc/>
    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        var found = request.Node.Definitions.FindWithQuota(rows, table, rows.Position.Revision);
        var when = request.Options.When;
        var requested = specified.Definition;
        // 1. Merge the requested definition with the stored one.
        if (
            found is not null
            && KeepsSharing(request, found.Definition)
            && SharingChange.InheritSharing(found.Definition, ref requested) is { } sharingError
        )
        {
            return Plan.Reject(
                new Problem(ProblemCode.TableConflict, $"{sharingError.Path} {sharingError.Detail}", sharingError.Path)
            );
        }

        var after = requested;
        // A failed precondition is reported in preference to a conflict that may result from it.
        if (
            found is not null
            && when.Accepts(found.Revision)
            && DefinitionChange.Decide(found.Definition, requested, out after) is { } fault
        )
        {
            return Plan.Reject(new Problem(ProblemCode.TableConflict, $"{fault.Path} {fault.Detail}", fault.Path));
        }

        // 2. Decide the placement and the sharing, and collect the warnings.
        if (DecidePlacement(request, found, ref after, out var layout) is { } placementProblem)
        {
            return Plan.Reject(placementProblem);
        }

        if (SharingChange.ValidateAndApply(rows, found, isForced, ref after) is { } sharingConflict)
        {
            return Plan.Reject(
                new Problem(
                    ProblemCode.TableConflict,
                    $"{sharingConflict.Path} {sharingConflict.Detail}",
                    sharingConflict.Path
                )
            );
        }

        after = SharingChange.RetainMergeRules(rows, found?.Definition, after);
        _endsSharing = found is { Definition.Sites.IsEmpty: false } && after.Sites.IsEmpty;
        _isPlacedAtVoters =
            found is null
            && after.Leaderless is { Partitions: > 0 }
            && requested.Leaderless is { Partitions: 0 } requestedSettings
            && requestedSettings.N == request.Node.Leaderless?.Replicas;
        _notes = DefinitionNotes.Of(specified, found?.Definition, after);
        var hidden = HiddenColumns.WarningsOf(rows, table, found?.Definition, after);
        _notes = _notes with { Warnings = _notes.Warnings.AddRange(hidden) };
        // 3. Check that the definitions of all tables still fit into memory. Ending the sharing is always allowed, and
        // a failed precondition is reported in preference. The revision 0 means that there is no table.
        var stored = DefinitionWriter.Stored(after);
        var growth = Definitions.BytesOf(table, stored.Length) - (found?.Bytes ?? 0);
        var max = request.Node.Definitions.MaxBytes;
        if (
            growth > 0
            && !_endsSharing
            && when.Accepts(found?.Revision ?? 0)
            && Definitions.BytesIn(rows) + growth > max
        )
        {
            return Plan.Reject(
                new Problem(
                    ProblemCode.TooLarge,
                    $"the definitions of all tables would take more than {ByteSize.Format(max)}, which is 1/32 of the "
                        + "node's heap; nothing was done: drop tables, shorten defaults, or give the nodes more memory"
                )
            );
        }

        // 4. Propose it, in the oldest entry format whose readers understand the definition. If the precondition fails,
        // Else reads the definition's row, so that the error can name its revision.
        var define = new Transaction(
            Requires: [new TableRequirement(table, found?.Revision ?? 0)],
            If: Condition.From(SystemTables.Tables, _key, when) is { } condition ? [condition] : [],
            Then: [new Operation.Put(SystemTables.Tables, _key, stored, SystemTables.ContentType), .. layout],
            Else: [new Operation.Range(SystemTables.Tables, _key, (byte[])[.. _key, 0], Limit: 1, KeysOnly: true)]
        );
        // Merged columns in an unshared table with a leader need the format of devices' uploads.
        if (after is { Leaderless: null, Sites.IsEmpty: true, Conflicts: ConflictRule.Merge })
        {
            return Plan.Propose(EntryCodec.EncodeTransactionWithFormat(EntryFormats.OfUploads, define));
        }

        // A table that is or was shared, or has no leader, needs a newer format. A node of an older version would treat
        // it as an ordinary table.
        var wasShared = found is { Definition.Sites.IsEmpty: false };
        var isOrdinary = after.Leaderless is null && after.Sites.IsEmpty && !wasShared;
        return Plan.Propose(
            isOrdinary
                ? EntryCodec.EncodeTransaction(define)
                : EntryCodec.EncodeTransactionWithFormat(FormatOf(after), define)
        );
    }

    /// <summary>
    /// Whether a definition without <c>sites</c> leaves the table shared. A caller that names the revision in If-Match
    /// has read the definition, so it omits <c>sites</c> on purpose. Any other caller may be a service that defines its
    /// table at each start, and knows nothing of the sharing.
    /// </summary>
    private bool KeepsSharing(RequestContext request, TableDefinition before) =>
        !before.Sites.IsEmpty
        && !specified.HasSites
        && specified.Definition.Leaderless is null
        && request.Options is not { IfMatch.Any: false };

    /// <summary>Whether a numeric <c>n</c> requests a placed table.</summary>
    private bool WantsPlacement(RequestContext request, LeaderlessSettings requested, int voters)
    {
        // An existing table stays as it is. Only a placed table has partitions.
        if (RequestRouter.Find(request.Node, table) is { } found)
        {
            return found.Definition.Leaderless?.Partitions > 0;
        }

        if (requested.Partitions > 0 || requested.N != voters)
        {
            return true;
        }

        // Here n is the number of voters, by which release 0.2.0 means "every voter". So the table is placed only if
        // that needs no raise of the state version, and there is no read replica: rows that are placed on one would not
        // be found by a quorum of the voters.
        var cluster = request.Node.Consensus.Status;
        return cluster.StateVersion >= EntryFormats.OfPlacement
            && !cluster.Members.Any(static one => one.Configured is { IsVoter: false, Promotion: not Promotion.Auto });
    }

    /// <summary>
    /// Decides the numbers of replicas of a table without a leader, and chooses the first layout of a new placed table.
    /// </summary>
    private Problem? DecidePlacement(
        RequestContext request,
        Table? found,
        ref TableDefinition definition,
        out Operation[] layout
    )
    {
        layout = [];
        if (definition.Leaderless is not { } options)
        {
            return null;
        }

        var node = request.Node.Leaderless;
        var size = new ClusterSize(
            // A node without the service for such tables does not know the voters, and accepts any n.
            Voters: node?.Replicas ?? options.N ?? int.MaxValue,
            Members: _mayPlace ? node!.Placement.MembersWithWeight : 0,
            SupportsPlacement: _mayPlace
        );
        if (PlacedDefinition.Decide(found?.Definition.Leaderless, size, ref options) is { } fault)
        {
            return Problem.Malformed(fault.Path, $"{fault.Path} {fault.Detail}");
        }

        definition = definition with { Leaderless = options };
        if (found is not null || options.Partitions == 0)
        {
            return null;
        }

        if (node!.Placement.FirstLayout(options.N!.Value, options.Partitions, table) is not { } first)
        {
            return new Problem(
                ProblemCode.TooFewCopies,
                $"too few members respond and have free space for {options.N} replicas; nothing was done"
            )
            {
                Retryable = true,
            };
        }

        layout = [PlacementRows.Put(table, first)];
        return null;
    }

    private static byte FormatOf(TableDefinition definition) =>
        Math.Max(LeaderlessDefinition.FormatOf(definition.Leaderless), SitesDefinition.EntryFormatOf(definition));

    /// <inheritdoc/>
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
            _ => throw new InvariantException($"no answer for {outcome}"),
        };

    private Result.TableDefined Defined(RequestContext request, long revision, long version)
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

/// <summary>The error for a write of a definition whose precondition does not hold.</summary>
internal static class TableRejection
{
    public static Problem Of(RequestContext request, Outcome.Transacted rejected)
    {
        var currentRevision = rejected.Results is [OperationResult.Ranged { Rows: [var row] }] ? row.Revision : 0;
        return Rejections.Precondition(request.Options, rejected.Revision, currentRevision) with
        {
            Detail =
                currentRevision > 0
                    ? $"the table is at revision {currentRevision}; nothing changed"
                    : "the table is not defined; nothing changed",
        };
    }
}
