using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Stands in for the store: keeps what one ledger saves.</summary>
internal sealed class SavedProgress(Ledger ledger)
{
    private readonly ProgressWriter _writer = new();
    private readonly List<ProgressDelta> _series = [];

    /// <summary>The bytes of the log entries of all saves.</summary>
    public long Bytes { get; private set; }

    /// <summary>How many saves were snapshots.</summary>
    public int Snapshots { get; private set; }

    /// <summary>What a new leader would load.</summary>
    public SubscriptionProgress Read() =>
        SubscriptionProgress.Read(new ProgressRecord(1, 1, ProgressDelta.Merge(_series).ToProgress().ToArray()));

    public void Save(HashSet<PendingEvent>? becomingLetters = null, bool isApplied = true, bool isConfirmed = true)
    {
        var (part, content) = _writer.Encode(ledger, becomingLetters ?? []);
        if (!isApplied)
        {
            return;
        }

        if (part == ProgressPart.Position)
        {
            _series.Clear();
            Snapshots++;
        }

        _series.Add(ProgressDelta.Read(content));
        var save = Transaction.Of(new Operation.SaveProgress("s", part, content));
        Bytes += Entries.EntryOf(1, EntryCodec.EncodeTransaction(save)).Length;
        if (isConfirmed)
        {
            _writer.Confirm();
        }
    }
}
