using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <content>
/// A watch stream is one call of etcd's <c>Watch</c> method, and carries any number of watches (<c>_watches</c>). This
/// part counts them against their caller's limits, which <c>call.Account</c> tracks. Each open watch takes a slot of
/// the caller's limit on open requests. The stream itself has taken one, which covers one watch: three watches need two
/// extra slots.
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

        // The stream looks its caller up each second, and the limits may have changed since the last request.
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

    /// <summary>Releases the slots that are spare when only this many watches remain.</summary>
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
