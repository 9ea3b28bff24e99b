using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <content>Counts the watches against their caller's limits. The stream's own slot covers the first.</content>
internal sealed partial class WatchStream
{
    /// <summary>How many slots of <see cref="Limit.Open"/> the further watches hold.</summary>
    private int _slots;

    /// <summary>Whether the watch that the stream's admission has paid for was created.</summary>
    private bool _hasHadWatch;

    /// <summary>Admits a new watch.</summary>
    /// <returns>The reason to cancel it with; null if it may be created.</returns>
    private string? AdmitWatch()
    {
        if (call.Account is not { } account)
        {
            return null;
        }

        if (!_hasHadWatch)
        {
            _hasHadWatch = true;
            return null;
        }

        // The stream looks its caller up each second, and the limits may have changed since the last request.
        account.Apply(call.Caller!.Limits);
        var isCovered = _watches.Count == 0;
        if ((isCovered ? account.AdmitRequest() : account.Enter(RequestKind.Plain)) is not null)
        {
            return EtcdStatus.TooManyRequests.Text;
        }

        _slots += isCovered ? 0 : 1;
        return null;
    }

    /// <summary>Releases the slots that so many watches do not need.</summary>
    private void ReleaseSlots(int watches)
    {
        for (; _slots > Math.Max(0, watches - 1); _slots--)
        {
            call.Account?.Leave();
        }
    }
}
