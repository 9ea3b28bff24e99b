using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Replication.Leaderless;
using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Api;

/// <summary>
/// Creates a table, or changes its definition. The leader merges the requested definition with the stored one, decides
/// its sharing and its placement, and proposes the result on condition that the stored one is unchanged.
/// </summary>
internal sealed class TablePut(string table, StatedDefinition stated, bool isForced) : Write
{
    private const string PlacedAtVoters =
        "n is the number of voters, and the table is placed, so a read replica that joins later gets rows unless it "
        + "has --weight 0. For a replica on every voter and no other member, make the table with \"n\":\"all\"";

    private readonly byte[] _key = Encoding.UTF8.GetBytes(table);
    private bool _mayPlace;
    private bool _endsSharing;
    private bool _isPlacedAtVoters;
    private DefinitionNotes _notes = DefinitionNotes.None;

    /// <summary>
    /// Ending the sharing is allowed on a low disk, because other sites hold history and a shared table can't be
    /// dropped.
    /// </summary>
    public override bool FreesHistory => _endsSharing;

    /// <inheritdoc/>
    public override async ValueTask<Decision> DecideAsync(
        RequestContext request, IdempotencyOptions? key, Deadline deadline)
    {
        if (stated.Definition.Leaderless is { N: > 0 } wanted && request.Node.Leaderless is { } node)
        {
            // A new cluster chooses its state version here, and what n means depends on that.
            var refusal = await request.Node.Consensus.AllowAsync(EntryFormats.OfLeaderless, deadline.Token);
            if (refusal is null && WantsPlacement(request, wanted, node.Copies))
            {
                refusal = await request.Node.Consensus.AllowAsync(EntryFormats.OfPlacement, deadline.Token);
                _mayPlace = refusal is null && request.Node.Store.Applied.Revision < CopyKey.PlacedBefore / 4 * 3;
            }

            if (refusal is not (null or Proposal.TooNew))
            {
                return new Decision(refusal, null);
            }

            if (_mayPlace)
            {
                await node.Placement.MeetMembersAsync(deadline.Left / 2, deadline.Token);
            }
        }

        return await base.DecideAsync(request, key, deadline);
    }

    /// <inheritdoc/>
    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.Node.Store.Read();
        var found = request.Node.Definitions.FindWhole(rows, table, rows.Position.Revision);
        var when = request.Options.When;
        var wanted = stated.Definition;
        if (found is not null
            && KeepsSharing(request, found.Definition)
            && SharingChange.Complete(found.Definition, ref wanted) is { } unfit)
        {
            return Plan.Refuse(new Problem(ProblemCode.TableConflict, $"{unfit.Place} {unfit.Detail}", unfit.Place));
        }

        var after = wanted;
        // A failed precondition is reported in preference to a conflict that may result from it.
        if (found is not null
            && when.Accepts(found.Revision)
            && DefinitionChange.Decide(found.Definition, wanted, out after) is { } fault)
        {
            return Plan.Refuse(new Problem(ProblemCode.TableConflict, $"{fault.Place} {fault.Detail}", fault.Place));
        }

        if (Place(request, found, ref after, out var layout) is { } beyond)
        {
            return Plan.Refuse(beyond);
        }

        if (SharingChange.Decide(rows, found, isForced, ref after) is { } belongs)
        {
            return Plan.Refuse(new Problem(ProblemCode.TableConflict, $"{belongs.Place} {belongs.Detail}", belongs.Place));
        }

        after = SharingChange.KeepRules(rows, found?.Definition, after);
        _endsSharing = found is { Definition.Sites.IsEmpty: false } && after.Sites.IsEmpty;
        _isPlacedAtVoters = found is null && after.Leaderless is { Partitions: > 0 }
            && wanted.Leaderless is { Partitions: 0 } asked && asked.N == request.Node.Leaderless?.Copies;
        _notes = DefinitionNotes.Of(stated, found?.Definition, after);
        var hidden = HiddenColumns.WarningsOf(rows, table, found?.Definition, after);
        _notes = _notes with { Warnings = _notes.Warnings.AddRange(hidden) };
        var stored = DefinitionWriter.Stored(after);
        var growth = Definitions.BytesOf(table, stored.Length) - (found?.Bytes ?? 0);
        var most = request.Node.Definitions.Most;
        if (growth > 0 && !_endsSharing && when.Accepts(found?.Revision ?? 0)
            && Definitions.BytesIn(rows) + growth > most)
        {
            return Plan.Refuse(new Problem(
                ProblemCode.TooLarge,
                $"the definitions of all tables would take more than {ByteSize.Show(most)}, which is 1/32 of the "
                + "node's heap; nothing was done: drop tables, shorten defaults, or give the nodes more memory"));
        }

        var define = new Transaction(
            [new TableRequirement(table, found?.Revision ?? 0)],
            Condition.From(SystemTables.Tables, _key, when) is { } condition ? [condition] : [],
            [new Operation.Put(SystemTables.Tables, _key, stored, SystemTables.ContentType), .. layout],
            [new Operation.Range(SystemTables.Tables, _key, (byte[])[.. _key, 0], Limit: 1, KeysOnly: true)]);
        if (after is { Leaderless: null, Sites.IsEmpty: true, Conflicts: ConflictRule.Merge })
        {
            return Plan.Propose(EntryCodec.EncodeTransactionOf(EntryFormats.OfUploads, define));
        }

        // For a shared table or one without a leader, use a newer format. A node of an older version would treat it as
        // an ordinary table.
        return Plan.Propose(after.Leaderless is null && after.Sites.IsEmpty && found?.Definition.Sites.IsEmpty != false
            ? EntryCodec.EncodeTransaction(define)
            : EntryCodec.EncodeTransactionOf(FormatOf(after), define));
    }

    /// <summary>
    /// Whether a definition without <c>sites</c> leaves the table shared. A caller that names the revision has read the
    /// definition, so it omits <c>sites</c> on purpose. Any other caller may be a service that defines its table at
    /// each start, and knows nothing of the sharing.
    /// </summary>
    private bool KeepsSharing(RequestContext request, TableDefinition before) =>
        !before.Sites.IsEmpty
        && !stated.HasSites
        && stated.Definition.Leaderless is null
        && request.Options is not { IfMatch.Any: false };

    /// <summary>Whether a numeric <c>n</c> requests a placed table.</summary>
    private bool WantsPlacement(RequestContext request, LeaderlessSettings wanted, int voters)
    {
        if (RequestRouter.Find(request.Node, table) is { } found)
        {
            return found.Definition.Leaderless?.Partitions > 0;
        }

        if (wanted.Partitions > 0 || wanted.N != voters)
        {
            return true;
        }

        // Release 0.2.0 accepts this definition, and means every voter by it. So it must not raise the state version,
        // and must not put rows on a read replica, which no quorum of the voters would then find.
        var cluster = request.Node.Consensus.Status;
        return cluster.StateVersion >= EntryFormats.OfPlacement
            && !cluster.Members.Any(static one => one.Configured is { IsVoter: false, Promotion: not Promotion.Auto });
    }

    /// <summary>
    /// Decides the numbers of replicas of a table without a leader, and chooses the first layout of a new placed table.
    /// </summary>
    private Problem? Place(RequestContext request, Table? found, ref TableDefinition definition, out Operation[] layout)
    {
        layout = [];
        if (definition.Leaderless is not { } options)
        {
            return null;
        }

        var node = request.Node.Leaderless;
        var size = new ClusterSize(
            node?.Copies ?? options.N ?? int.MaxValue, _mayPlace ? node!.Placement.Able : 0, _mayPlace);
        if (PlacedDefinition.Decide(found?.Definition.Leaderless, size, ref options) is { } fault)
        {
            return Problem.Malformed(fault.Place, $"{fault.Place} {fault.Detail}");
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
                $"too few members respond and have free space for {options.N} replicas; nothing was done")
            { Retryable = true };
        }

        layout = [PlacementRows.Put(table, first)];
        return null;
    }

    private static byte FormatOf(TableDefinition definition) =>
        Math.Max(LeaderlessDefinition.FormatOf(definition.Leaderless), SitesDefinition.EntryFormatOf(definition));

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome) => outcome switch
    {
        Outcome.Transacted { Succeeded: true, Results: [OperationResult.Written written, ..] } done =>
            Defined(request, done.Revision, written.Version),
        Outcome.Transacted { Succeeded: false } refused => new Result.Refused(TableRefusal.Of(request, refused)),
        _ => throw new InvariantException($"no answer for {outcome}"),
    };

    private Result.TableDefined Defined(RequestContext request, long revision, long version)
    {
        // Most callers who specify such an n want a placed table, so this warning is logged but left out of the
        // response.
        var warnings = _isPlacedAtVoters ? _notes.Warnings.Add(PlacedAtVoters) : _notes.Warnings;
        foreach (var warning in request.IsReplayed ? [] : warnings)
        {
            OperatorWarnings.Defined(request.Node.Log, table, warning);
        }

        return new Result.TableDefined(revision, version, WasThere: table == TableNames.KeyValue, _notes);
    }
}

/// <summary>The error for a write of a definition whose precondition does not hold.</summary>
internal static class TableRefusal
{
    public static Problem Of(RequestContext request, Outcome.Transacted refused)
    {
        var standing = refused.Results is [OperationResult.Ranged { Rows: [var row] }] ? row.Revision : 0;
        return Refusals.Precondition(request.Options, refused.Revision, standing) with
        {
            Detail = standing > 0 ? $"the table is at revision {standing}; nothing changed" : "the table is not defined; nothing changed",
        };
    }
}
