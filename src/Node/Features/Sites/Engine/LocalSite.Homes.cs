using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>A table as it was read, and its definition with other homes.</summary>
internal readonly record struct HomeMove(Table Table, TableDefinition After);

/// <content>The part of <see cref="LocalSite"/> that stores moved homes and failovers.</content>
internal sealed partial record LocalSite
{
    private const int MaxMovesPerEntry = 512;
    private const int MaxMovedBytesPerEntry = 1 << 20;

    public KnownFailovers ReadFailovers()
    {
        using var rows = Store.Read();
        return KnownFailovers.Read(rows);
    }

    /// <summary>Writes the failovers, unless they have changed since they were read.</summary>
    public Task StoreAsync(KnownFailovers failovers, CancellationToken stop) =>
        ProposeAsync((failovers with { ChangedAt = Now }).ToConditionalWrite(), stop);

    public Task StoreOfferAsync(Operation write, CancellationToken stop) => ProposeAsync(Transaction.Of(write), stop);

    /// <summary>
    /// Stores the definitions that differ, many in each entry, because writes are rejected while homes move. The same
    /// entry notes the homes that move in a failover, for its failback.
    /// </summary>
    /// <param name="failovers">The failovers that the moves were decided by. A change of those fails the write.</param>
    /// <returns>Whether any definition differed.</returns>
    public async Task<bool> MoveHomesAsync(
        string self,
        KnownFailovers failovers,
        IEnumerable<HomeMove> moves,
        CancellationToken stop
    )
    {
        var due = moves.Where(Differs).ToList();
        var longest = due.Select(static move => (long)move.Table.Bytes).Append(1).Max();
        foreach (var some in due.Chunk((int)Math.Clamp(MaxMovedBytesPerEntry / longest, 1, MaxMovesPerEntry)))
        {
            var taken = some.SelectMany(move => Gains(move, self))
                .Where(home => failovers.HasTakenOver(self, home.From))
                .ToList();
            var firstTaken = taken
                .Select(static home => home.Base)
                .Except(failovers.Taken.Select(static home => home.Base))
                .ToHashSet();
            var kept =
                from move in some
                where firstTaken.Contains(move.After.Sharing.Base)
                from home in move.Table.Definition.Homes
                where home.Site == self
                select new TakenHome(self, move.After.Sharing.Base, home.Prefix);
            var given = FindGiven(some, self, failovers);
            var hasNotes = taken.Count > 0 || given.Count > 0;
            failovers = failovers with
            {
                Given = given.Count > 0 ? [.. given.Union(failovers.Given ?? [])] : failovers.Given,
                Taken = [.. failovers.Taken.Union(taken)],
                Kept = [.. kept.Union(failovers.Kept ?? [])],
            };
            var ofFailovers = failovers.ToConditionalWrite();
            var write = ofFailovers with
            {
                Requires = [.. some.Select(static move => new TableRequirement(move.Table.Name, move.Table.Revision))],
                Then = [.. some.Select(ToPut), .. hasNotes ? ofFailovers.Then : []],
            };
            var revision = await ProposeAsync(write, stop);
            failovers = hasNotes ? failovers with { Revision = revision } : failovers;
        }

        return due.Count > 0;
    }

    private static bool Differs(HomeMove move) =>
        !move.After.Homes.SequenceEqual(move.Table.Definition.Homes)
        || move.After.Sharing != move.Table.Definition.Sharing;

    private static IEnumerable<TakenHome> Gains(HomeMove move, string self) =>
        move
            .After.Homes.Except(move.Table.Definition.Homes)
            .Where(home => home.Site == self)
            .Select(home => new TakenHome(
                home.From ?? HomeDefinition.SiteOf(move.Table.Definition.Homes, Encoding.UTF8.GetBytes(home.Prefix))!,
                move.After.Sharing.Base,
                home.Prefix
            )
            {
                Turn = home.Turn,
            });

    /// <summary>A site that was partitioned may learn of its losses only after it has taken the other over.</summary>
    private static List<TakenHome> FindGiven(HomeMove[] moves, string self, KnownFailovers failovers)
    {
        var lost =
            from move in moves
            from home in move.After.Homes.Except(move.Table.Definition.Homes)
            where failovers.Of(self)?.To == home.Site || failovers.HasTakenOver(self, home.Site)
            where move.Table.Definition.Homes.Any(old => old.Prefix == home.Prefix && old.Site == self)
            select new TakenHome(home.Site, move.After.Sharing.Base, home.Prefix);
        return [.. lost.Except(failovers.Taken)];
    }

    private static Operation.Put ToPut(HomeMove move) =>
        new(
            SystemTables.Tables,
            Encoding.UTF8.GetBytes(move.Table.Name),
            DefinitionWriter.Stored(move.After),
            SystemTables.ContentType
        );
}
