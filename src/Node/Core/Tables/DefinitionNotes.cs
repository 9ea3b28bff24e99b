using System.Collections.Immutable;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// What the response to a table's definition says about the settings that the request has omitted. For example, a
/// request without <c>sites</c> usually leaves a shared table shared. An omission can mean "keep" or "remove", so the
/// node reports each case in which the caller may have expected something else.
/// </summary>
/// <param name="Kept">
/// The JSON members, such as <c>sites</c>, that the table keeps although the request omits them.
/// </param>
/// <param name="Warnings">Sentences for people.</param>
internal sealed record DefinitionNotes(ImmutableArray<string> Kept, ImmutableArray<string> Warnings)
{
    public static DefinitionNotes None { get; } = new([], []);

    /// <summary>Compares a request with its effect.</summary>
    /// <param name="before">The current definition; null for a new table.</param>
    public static DefinitionNotes Of(RequestedDefinition request, TableDefinition? before, TableDefinition after)
    {
        var retained = ImmutableArray.CreateBuilder<string>();
        var warnings = request.Warnings.ToBuilder();
        if (!request.HasSites && !after.Sites.IsEmpty)
        {
            retained.Add("sites");
            warnings.Add(
                $"the table is still shared among {string.Join(", ", after.Sites)}, so its writes and deletes reach "
                    + "all of them. To stop sharing it, specify \"sites\":[]"
            );
        }

        if (!request.HasSites && after.Sites.IsEmpty && before is { Sites.IsEmpty: false })
        {
            warnings.Add(
                "the table is no longer shared: the definition has If-Match, and changes nothing except that it "
                    + "omits sites"
            );
        }

        if (request.Definition.Leaderless is not { } requested || after.Leaderless is not { } stored)
        {
            return new DefinitionNotes(retained.ToImmutable(), warnings.ToImmutable());
        }

        // Only a placed table has partitions and stores n. If its n differs from the request's, it has kept its own.
        if (stored.Partitions > 0 && requested.N != stored.N)
        {
            retained.Add("leaderless.n");
        }

        if (before is null && requested.N > 0 && stored.Partitions == 0)
        {
            warnings.Add(
                "n is the number of voters, so every voter has all rows and other members have none. To shard the "
                    + "table across all members, specify partitions too"
            );
        }

        if (!request.HasTtl && before?.Leaderless?.TtlMs > 0)
        {
            warnings.Add("the definition has no ttl, so the table's default ttl is removed, and new rows never expire");
        }

        return new DefinitionNotes(retained.ToImmutable(), warnings.ToImmutable());
    }
}
