using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <content>
/// A watch stream is one call of etcd's <c>Watch</c> method, and carries any number of watches (<c>_watches</c>). This
/// part applies two limits of the caller's token, which <c>call.Account</c> tracks, as if each watch were a request:
/// - The rate of requests. Creating a watch counts, except for the stream's first: opening the stream has counted.
/// - The number of open requests, each of which takes a slot. The stream's own slot covers one watch, so three watches
///   need two extra slots.
/// </content>
internal sealed partial class WatchStream
{
    /// <summary>How many slots of <see cref="Limit.Open"/> the stream holds besides its own.</summary>
    private int _extraSlots;

    /// <summary>
    /// Whether the first watch was created. That one is free, because opening the stream already counted as a request.
    /// </summary>
    private bool _hasHadWatch;

    /// <summary>Admits a new watch.</summary>
    /// <returns>The reason to cancel it with; null if it may be created.</returns>
    private string? AdmitWatch()
    {
        // A caller without an account has no limits.
        if (call.Account is not { } account)
        {
            return null;
        }

        if (!_hasHadWatch)
        {
            _hasHadWatch = true;
            return null;
        }

        // The token's limits may have changed while the stream was open. call.Caller is refreshed each second, so copy
        // its limits to the account.
        account.Apply(call.Caller!.Limits);
        // AdmitRequest counts only against the caller's rate. Enter also takes a slot, until Leave.
        var usesStreamSlot = _watches.Count == 0;
        var rejection = usesStreamSlot ? account.AdmitRequest() : account.Enter(RequestKind.Plain);
        if (rejection is not null)
        {
            return EtcdStatus.TooManyRequests.Text;
        }

        _extraSlots += usesStreamSlot ? 0 : 1;
        return null;
    }

    /// <summary>Releases the extra slots that the remaining watches do not need.</summary>
    private void ReleaseSlots(int remainingWatches)
    {
        var neededSlots = Math.Max(0, remainingWatches - 1);
        while (_extraSlots > neededSlots)
        {
            call.Account?.Leave();
            _extraSlots--;
        }
    }
}
