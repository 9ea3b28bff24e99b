using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Serves the requests that read conflicts: versions of one row whose writers did not know of each other. Shared tables
/// and tables without a leader have them. A shared table is read from this node's rows, and one without a leader from
/// all replicas that respond.
/// </summary>
internal static class ConflictRequests
{
    /// <summary>A page ends after the row that brings its values to this many bytes.</summary>
    public const long MaxBytes = 4 << 20;

    /// <summary>Responds with a page of the conflicts of the rows that have a prefix, starting at a key.</summary>
    public static async ValueTask ListAsync(
        RequestContext request,
        string name,
        byte[] prefix,
        byte[]? start,
        int limit
    )
    {
        if (RequestAccess.CheckRead(request, name, KeyRange.Prefix(prefix)) is { } forbidden)
        {
            await request.RejectAsync(forbidden);
            return;
        }

        // Wait until the writes that the client's session saw at other sites have been replicated here.
        if (await request.Node.Sites.Sessions.WaitAsync(request, [name]) is { } late)
        {
            await request.RejectAsync(late);
            return;
        }

        // Covers becomes a response header, which warns a client that asked for all writes that some may be missing.
        request.Covers = Coverage.AsksForAllWrites(request) ? Coverage.Of(request, name, mayGoToHome: false) : null;
        var table = RequestRouter.Find(request.Node, name);
        if (CheckTable(request, name, table) is not null)
        {
            // The table may have been made or shared a moment ago, so look it up again in the newest definitions.
            table = await RequestRouter.FindNewestAsync(request, name);
        }

        if (CheckTable(request, name, table) is { } problem)
        {
            await request.RejectAsync(problem);
            return;
        }

        if (
            table!.Definition.Leaderless is not null
            && await request.Node.AccessProof.CheckAsync(request, table, writes: false) is { } unproven
        )
        {
            await request.RejectAsync(unproven);
            return;
        }

        // The page starts no earlier than the prefix.
        start = prefix.AsSpan().SequenceCompareTo(start) > 0 ? prefix : start;
        await WithReservedMemoryAsync(request, () => RespondWithPageAsync(request, table, prefix, start, limit));
    }

    /// <summary>
    /// Reserves memory before rows are read: enough for a page, plus a last row with two large versions. The
    /// reservation is at most half of the pool, which range reads use too.
    /// </summary>
    public static async ValueTask WithReservedMemoryAsync(RequestContext request, Func<ValueTask> response)
    {
        var pool = request.Node.Budgets.WaitingRows;
        var bytes = Math.Min(MaxBytes + (2L * request.Node.Options.MaxValue), pool.Maximum / 2);
        using var memory = pool.Open(owner: "conflicts");
        try
        {
            using var deadline = request.StartDeadline();
            using var abortRegistration = deadline.ExpireWith(request.Aborted);
            await memory.ResizeAsync(bytes, deadline.Token);
        }
        catch (OperationCanceledException)
        {
            await request.RejectAsync(Rejections.WaitingRows());
            return;
        }

        await response();
    }

    private static async ValueTask RespondWithPageAsync(
        RequestContext request,
        Table table,
        byte[] prefix,
        byte[]? start,
        int limit
    )
    {
        // One row more than the limit is read. Its key is the start of the next page.
        var read = table.Definition.Leaderless is null
            ? ReadShared()
            : await request.Node.Leaderless!.ListConflictsAsync(request, table, start, limit + 1);
        var found = read.TakeWhile(row => row.Key.AsSpan().StartsWith(prefix)).ToList();
        // The page ends at the limit, or after the row that brings it to MaxBytes.
        var count = 0;
        var bytes = 0L;
        while (count < Math.Min(found.Count, limit) && bytes < MaxBytes)
        {
            bytes += found[count++].Length;
        }

        await request.RespondAsync(
            new Result.ConflictsListed(table, [.. found.Take(count)], count < found.Count ? found[count].Key : null)
        );

        IReadOnlyList<ConflictView> ReadShared()
        {
            using var rows = request.ReadRows();
            return request.Node.Sites.ListConflicts(rows, table, start, limit + 1);
        }
    }

    /// <summary>Returns an error if the table is missing or can't have conflicts; otherwise null.</summary>
    private static Problem? CheckTable(RequestContext request, string name, Table? table)
    {
        if (table is null)
        {
            return TableChecks.Absent(name);
        }

        // A table that is no longer shared may still have versions that lost.
        if (
            table.Definition is { Leaderless: null, Sites.IsEmpty: true }
            && !request.Node.Store.Conflicts.Lost.ContainsKey(name)
        )
        {
            return Problem.Malformed(
                "table",
                $"{name} has no conflicts, since its leader orders all writes: "
                    + $"only shared and leaderless tables have them"
            );
        }

        return null;
    }
}
