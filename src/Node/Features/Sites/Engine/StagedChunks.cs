using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Describes the staged start of a list of another site's changes that is too long for one log entry, as for a huge
/// transaction. <see cref="LocalSite"/> cuts the list into chunks of one entry each. They wait in
/// <see cref="SystemTables.Staged"/>, without any effect, until the entry with the last chunk applies them all.
/// Otherwise readers would see a part of the transaction.
/// </summary>
/// <param name="Weight">
/// An estimate of the disk space that the list needs: the bytes of its changes so far, plus those of the rows that they
/// replace.
/// </param>
internal readonly record struct StagedChunks(int Count, long Weight)
{
    /// <summary>The maximum bytes of changes in one entry.</summary>
    public const int MaxChunkBytes = 4 << 20;

    public static byte[] PrefixOf(string site) => Encoding.UTF8.GetBytes($"{site}/");

    /// <summary>Removes the chunks that a link has staged.</summary>
    public static Operation Drop(string site) =>
        new Operation.DeleteRange(SystemTables.Staged, PrefixOf(site), KeyRange.Prefix(PrefixOf(site)).End);

    public static bool ExistFor(IRowReader rows, string site) =>
        rows.SizeOf(SystemTables.Staged).Rows > 0
        && rows.Range(SystemTables.Staged, KeyRange.Prefix(PrefixOf(site)), rows.Position.Revision).Any();

    /// <summary>
    /// Stages the next chunk. It also rewrites the site's row unchanged, which gives that row a new revision. So of two
    /// attempts, as by an old and a new leader, one fails its condition, and their chunks can't mix.
    /// </summary>
    public Transaction StageNext(SiteRow site, ReadOnlyMemory<byte> chunk)
    {
        // The chunk's number is two bytes of seven bits each, so that the keys sort in order.
        byte[] key = [.. PrefixOf(site.Name), (byte)(Count >> 7), (byte)(Count & 127)];
        ImmutableArray<Operation> stage =
        [
            new Operation.Put(SystemTables.Staged, key, chunk, ContentType: null),
            new Operation.Rewrite(SystemTables.Sites, Encoding.UTF8.GetBytes(site.Name), Value: null, Lease: null),
        ];
        // The first chunk removes those of an earlier attempt.
        return new Transaction(
            Requires: [],
            If: [site.Unchanged()],
            Then: Count == 0 ? stage.Insert(0, Drop(site.Name)) : stage,
            Else: []
        );
    }
}
