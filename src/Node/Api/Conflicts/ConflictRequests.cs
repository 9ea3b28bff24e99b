using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Api;

/// <summary>Reads the conflicts of shared tables and of those without a leader, as this node has them.</summary>
internal static class ConflictRequests
{
    /// <summary>A page ends behind the row with which its values have so many bytes.</summary>
    public const long MostBytes = 4 << 20;

    /// <summary>Answers with a page of the conflicts of the rows with a prefix, from a key on.</summary>
    public static async ValueTask ListAsync(
        RequestContext request, string name, byte[] prefix, byte[]? start, int limit)
    {
        if (RequestAccess.OfRead(request, name, KeyRange.Prefix(prefix)) is { } forbidden)
        {
            await request.RefuseAsync(forbidden);
            return;
        }

        var table = RequestRouter.Find(request.Node, name);
        if (Check(request, name, table) is not null)
        {
            // The table may have been made or shared a moment ago.
            table = await RequestRouter.FindNewestAsync(request, name);
        }

        if (Check(request, name, table) is { } problem)
        {
            await request.RefuseAsync(problem);
            return;
        }

        start = prefix.AsSpan().SequenceCompareTo(start) > 0 ? prefix : start;
        await WithRoomAsync(request, () => AnswerPageAsync(request, table!, prefix, start, limit));
    }

    /// <summary>Answers with the versions of a row of a shared table.</summary>
    public static async ValueTask ReadSharedAsync(RequestContext request, Table table, byte[] key)
    {
        if (RequestAccess.OfKeys(request, TouchedKeys.Row(table.Name, key, writes: false)) is { } forbidden)
        {
            await request.RefuseAsync(forbidden);
            return;
        }

        await WithRoomAsync(request, () => AnswerSharedAsync(request, table, key));
    }

    /// <summary>
    /// Takes room before rows are read: for a page, and for a row of two long versions at its end. Reads of conflicts
    /// leave half of the room to ranges.
    /// </summary>
    private static async ValueTask WithRoomAsync(RequestContext request, Func<ValueTask> answer)
    {
        var pool = request.Node.Budgets.WaitingRows;
        var bytes = Math.Min(MostBytes + (2L * request.Node.Options.MaxValue), pool.Maximum / 2);
        using var memory = pool.Open(owner: "conflicts");
        try
        {
            using var deadline = request.StartDeadline();
            using var left = deadline.EndWith(request.Aborted);
            await memory.ResizeAsync(bytes, deadline.Token);
        }
        catch (OperationCanceledException)
        {
            await request.RefuseAsync(Refusals.WaitingRows());
            return;
        }

        await answer();
    }

    private static async ValueTask AnswerPageAsync(
        RequestContext request, Table table, byte[] prefix, byte[]? start, int limit)
    {
        // One row more than asked for says where the next page begins.
        var read = table.Definition.Leaderless is null
            ? ReadShared()
            : await CopiedVersions.ListAsync(request, table, start, limit + 1);
        var found = read.TakeWhile(row => row.Key.AsSpan().StartsWith(prefix)).ToList();
        var (count, bytes) = (0, 0L);
        while (count < Math.Min(found.Count, limit) && bytes < MostBytes)
        {
            bytes += found[count++].Length;
        }

        await request.AnswerAsync(new Result.ConflictsListed(table, [.. found.Take(count)], count < found.Count ? found[count].Key : null));

        IReadOnlyList<ShownConflict> ReadShared()
        {
            using var rows = request.Node.Store.Read();
            return SharedConflicts.Read(rows, table, start, limit + 1);
        }
    }

    private static async ValueTask AnswerSharedAsync(RequestContext request, Table table, byte[] key)
    {
        using var rows = request.Node.Store.Read();
        var (found, revision) =
            (SharedConflicts.Read(rows, table, key, SiteNames.Read(rows, table.Name)), rows.Position.Revision);
        await (found.Versions.Count > 0
            ? request.AnswerAsync(new Result.VersionsFound(table, found, rows.Get(table.Name, key, revision)?.Revision))
            : request.RefuseAsync(new Problem(ProblemCode.Absent, "there is no row of this key") { Revision = revision }));
    }

    private static Problem? Check(RequestContext request, string name, Table? table) =>
        table is null ? TableChecks.Absent(name)
            : table.Definition is { Leaderless: null, Sites.IsEmpty: true } && !request.Node.Store.Conflicts.Lost.ContainsKey(name) ? Problem.Malformed(
                "table", $"{name} has no conflicts, since its leader orders all writes: only shared tables and those without a leader have them")
            : null;
}
