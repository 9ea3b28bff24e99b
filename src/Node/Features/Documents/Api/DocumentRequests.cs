using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Documents;

/// <summary>The node that hosts a document's room, or the reason why the document can't be opened.</summary>
/// <param name="Rejection">Why it can't be opened; null when it can.</param>
/// <param name="Leader">The leader, which hosts the room; null if this node leads.</param>
/// <param name="Term">The term in which this node leads.</param>
internal readonly record struct RoomLocation(Problem? Rejection, Member? Leader = null, long Term = 0);

/// <summary>
/// Decides who may open a Yjs document, and which node hosts its room (the open document with its editors).
/// </summary>
internal static class DocumentRequests
{
    private static readonly Problem _noLeader = new(ProblemCode.NoLeader, "no leader answered in time")
    {
        Retryable = true,
    };

    /// <summary>
    /// Checks a document's name, and returns the error or null. It must have no <c>#</c>, because the keys of its rows
    /// are <c>name#id</c>.
    /// </summary>
    /// <param name="bytes">The name; null when an escape in it was malformed.</param>
    public static Problem? ReadName(string table, byte[]? bytes, out DocumentName name)
    {
        name = new DocumentName(table, Encoding.UTF8.GetString(bytes ?? []));
        if (bytes is { Length: 0 or > DocumentLimits.Name } || name.Name.Contains('#', StringComparison.Ordinal))
        {
            return Problem.Malformed(
                "name",
                $"a document's name must have 1 to {DocumentLimits.Name} bytes, and must not contain #"
            );
        }

        return Keys.Check("name", bytes, mayBeEmpty: false);
    }

    /// <summary>
    /// Rejects a table that is absent (null) or can't hold documents. Returns null for a suitable one.
    /// </summary>
    public static Problem? CheckTable(DocumentName name, Table? table)
    {
        var needed = table switch
        {
            { IsBuiltIn: true } => "that is user-defined, not built in",
            { Definition.Leaderless: not null } => "with a leader",
            { Definition.IsFree: false } => "without columns",
            { Definition.Key: not TableKey.Given } => "that does not generate its keys",
            { Definition: { Sites.IsEmpty: false, Conflicts: not ConflictRule.Newest } } =>
                "whose conflict rule is newest",
            _ => null,
        };
        if (needed is not null)
        {
            return new Problem(ProblemCode.TableConflict, $"documents need a table {needed}", "table");
        }

        return table is null ? TableChecks.Absent(name.Table, "table") : null;
    }

    /// <summary>
    /// Creates the editor for a request. Its token is checked now, and again for as long as it stays connected.
    /// </summary>
    /// <returns>Why it may not read the document; null when it may.</returns>
    public static Problem? Admit(RequestContext request, Credentials credentials, DocumentName name, out Editor editor)
    {
        var node = request.Node;
        var memory = node.Budgets.EditorMessages.Open(request.BudgetOwner);
        if (node.Authenticator is not { } authenticator)
        {
            // Authentication is off, so everyone may write.
            editor = new Editor(mayWrite: true, check: null, memory);
            return null;
        }

        // A caller that may not write becomes a read-only editor. The callback repeats the check later, and returns why
        // the connection must be closed, or null.
        var mayWrite = CheckAccess(Right.Write) is null && CheckQuota(request, name, bytes: 0) is null;
        editor = new Editor(
            mayWrite,
            () => CheckAccess(mayWrite ? Right.Write : Right.Read) is { } problem ? ClosingOf(problem) : null,
            memory
        )
        {
            // A long message that has begun to arrive may finish, even if the token expires meanwhile.
            MayFinishMessage = () => mayWrite && CheckAccess(Right.Write, acceptsJustExpiredToken: true) is null,
            MayFinishLoad = () => CheckAccess(Right.Read, acceptsJustExpiredToken: true) is null,
        };
        return mayWrite ? null : CheckAccess(Right.Read);

        Problem? CheckAccess(Right right, bool acceptsJustExpiredToken = false)
        {
            var caller = authenticator.Find(credentials with { WasAdmitted = acceptsJustExpiredToken });

            // A caller's roles may let it read more rows than it may write. AsReader includes those.
            caller = right == Right.Read ? caller?.AsReader() : caller;
            return caller is null
                ? Authenticator.NoLongerAuthorized
                : caller.Require(right) ?? caller.Require(name.Table, KeyRange.Prefix(name.Prefix()));
        }
    }

    /// <summary>
    /// Checks an edit against the caller's limit on stored bytes. An editor whose scope is full can only read.
    /// </summary>
    public static Problem? CheckQuota(RequestContext request, DocumentName name, long bytes) =>
        StoredBytes.AppliesTo(request)
            ? request.Node.StoredBytes.Check(request, [new(name.Table, name.Prefix(), bytes, Replaces: false)])
            : null;

    /// <summary>
    /// Finds the leader, which hosts the room. If that is this node, waits until it has applied everything that was
    /// committed before.
    /// </summary>
    public static async ValueTask<RoomLocation> FindRoomAsync(RequestContext request, DocumentName name)
    {
        var node = request.Node;
        using var deadline = request.StartDeadline();
        using var ending = deadline.ExpireWith(node.Health.Ending);
        try
        {
            var leader = await node.Consensus.WaitForLeaderAsync(deadline.Token);
            if (leader.Id != node.Options.Node)
            {
                // A request that was already forwarded is not forwarded again.
                return request.Options.IsForwarded ? new(_noLeader) : new(Rejection: null, leader);
            }
        }
        catch (OperationCanceledException)
        {
            return new(_noLeader);
        }

        // This node leads. Confirm that with a majority, and wait until all committed writes are applied.
        if (await node.Gate.ConfirmAsync(deadline.Token) != ReadGateResult.Open)
        {
            return new(_noLeader);
        }

        // The term is 0 if this node has lost the leadership meanwhile.
        var term = node.Consensus.LedTerm;
        return term > 0 ? new(CheckTable(name, RequestRouter.Find(node, name.Table)), Term: term) : new(_noLeader);
    }

    /// <summary>
    /// Charges the document's rows to a caller that has a limit on read bytes.
    /// </summary>
    /// <remarks>
    /// The leader may have loaded the whole document for this caller, but the caller's node may be a follower, which
    /// does not learn of that. So the node scans its own copy of the rows, only to have their bytes counted. It does so
    /// after the socket has closed. Earlier, the charge would delay the state that the editor waits for.
    /// </remarks>
    public static async ValueTask ChargeLoadAsync(RequestContext request, DocumentName name)
    {
        if (
            request is not { Account: not null, Caller.Limits.ReadBytes: not null }
            || request.Node.Health.Ending.IsCancellationRequested
        )
        {
            return;
        }

        // The request's view charges each row that it returns. The loop itself only yields to other long reads.
        var pace = request.BeginRead();
        using (var rows = request.ReadRows())
        {
            foreach (var row in rows.Range(name.Table, KeyRange.Prefix(name.Prefix()), rows.Position.Revision))
            {
                if (pace.ShouldYield)
                {
                    await pace.YieldAsync(row.Key.Length + row.Value.Length, CancellationToken.None);
                }
            }
        }

        await pace.EndAsync();
    }

    /// <summary>
    /// Translates an error into the close code of a WebSocket, which tells the client whether to reconnect. A permanent
    /// rejection has the code <c>Rejected</c> (4000) plus the error's HTTP status.
    /// </summary>
    public static CloseReason ClosingOf(Problem problem) =>
        new(
            problem.Code switch
            {
                ProblemCode.Malformed => CloseReason.Rejected + 400,
                ProblemCode.Unauthenticated => CloseReason.Unauthenticated,
                ProblemCode.Forbidden or ProblemCode.ForeignOrigin => CloseReason.Rejected + 403,
                ProblemCode.TableAbsent => CloseReason.Rejected + 404,
                ProblemCode.TableConflict or ProblemCode.NotHome => CloseReason.Rejected + 409,
                ProblemCode.TooLarge => CloseReason.Rejected + 413,
                ProblemCode.Internal => CloseReason.Failed.Code,
                _ => CloseReason.Later,
            },
            problem.Detail
        );
}
