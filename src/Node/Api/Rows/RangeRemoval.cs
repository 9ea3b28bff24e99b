using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// A write that removes the rows of a range, in one revision: few of them one by one, and many together, for which nobody waits and which
/// needs no room. A cluster that has members of an older version removes many one by one too.
/// </summary>
/// <param name="table">The table's name.</param>
/// <param name="range">The keys.</param>
internal abstract class RangeRemoval(string table, KeyRange range) : Write
{
    /// <summary>So many rows are removed one by one: that holds nobody up, and takes little room.</summary>
    private const int MostOneByOne = 1_000;

    /// <summary>And only so many bytes of them, because each is copied into history at once.</summary>
    private const int MostBytesOneByOne = 8 << 20;

    private bool _isOlder;

    /// <summary>The table's name.</summary>
    protected string TableName => table;

    /// <summary>The keys.</summary>
    protected KeyRange Range => range;

    /// <inheritdoc/>
    public sealed override bool RemovesMany => true;

    /// <summary>What must be true, and what is done besides.</summary>
    protected abstract Transaction First { get; }

    /// <summary>All of it as every version can apply it.</summary>
    protected virtual byte[] OneByOne => EntryCodec.EncodeTransaction(
        First with { Then = First.Then.Add(new Operation.DeleteRange(table, range.Start, range.End)) });

    /// <inheritdoc/>
    public sealed override Plan Prepare(RequestContext request)
    {
        var store = request.Node.Store;
        var known = _isOlder ? null : Measure(store, table, range);
        return Plan.Propose(known is not null || (!_isOlder && NeedsClearing(store))
            ? EntryCodec.EncodeTransaction(new Clearing(First, table, range, known ?? default))
            : OneByOne);
    }

    /// <summary>Whether even few rows must be removed together.</summary>
    protected virtual bool NeedsClearing(IStateMachine store) => false;

    /// <inheritdoc/>
    public sealed override bool TryOlder() => !_isOlder && (_isOlder = true);

    /// <summary>How much a range holds; null when that is little, so that its rows are removed one by one.</summary>
    internal static KnownSize? Measure(IStateMachine store, string table, KeyRange range)
    {
        KnownSize counted;
        using (var rows = store.Read())
        {
            var first = rows.SizeOf(table, range, MostOneByOne + 1);
            if (first is { Rows: <= MostOneByOne, Bytes: <= MostBytesOneByOne })
            {
                return null;
            }

            counted = new KnownSize(
                rows.Position.Revision, first.Rows <= MostOneByOne ? first : rows.SizeOf(table, range));
        }

        // Counting took a while: what was written meanwhile is added here, and not where others wait for it.
        using var newer = store.Read();
        return new KnownSize(newer.Position.Revision, newer.SizeOf(table, range, known: counted));
    }
}
