using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Says when a batch must wait for its earlier items. The room on the disk is judged by the stored rows, but an item
/// may write a row anew that earlier items have made long. It goes by no key, since the node makes some of them.
/// </summary>
/// <param name="spare">The bytes that the disk has to spare.</param>
internal sealed class BatchGrowth(long spare)
{
    /// <summary>What a byte of a request can take on the disk: an element of a merged row gets a stamp.</summary>
    private const int Weight = 40;

    private long _stated;
    private long _rewritten;

    /// <summary>Counts the next item.</summary>
    /// <returns>Whether the items before it must be applied first.</returns>
    public bool MustWaitBefore(BatchItem item)
    {
        var rewrites = item.Input.Then.Concat(item.Input.Else)
            .Count(static one => one.Stated is Operation.Patch or Operation.Add or Operation.Append);
        _rewritten += Weight * _stated * rewrites;
        var mustWait = _rewritten > Math.Max(spare / 4, 16 << 20);
        if (mustWait)
        {
            (_stated, _rewritten) = (0, 0);
        }

        _stated += item.Length;
        return mustWait;
    }
}
