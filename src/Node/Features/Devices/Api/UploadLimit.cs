using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Devices;

/// <summary>
/// Finds the uploads that their devices must split, because merging them would parse too many bytes of stored rows. An
/// upload carries the rows as its device saw them, so that happens only if they have grown since. Thread-safe.
/// </summary>
/// <remarks>
/// Only the device can split an upload, because a number stands for one revision. It reuses the number for the first
/// part, so it must never be told to split an upload that an earlier attempt has applied, or may yet apply.
/// </remarks>
internal sealed class UploadLimit
{
    /// <summary>Bounds the memory for uploads that their devices have never retried.</summary>
    private const int MaxPending = 65_536;

    // The hashes of the uploads that were admitted, and may be on their way into the log.
    private readonly HashSet<Hash128> _pending = [];

    /// <summary>Whether an upload's transaction may be proposed.</summary>
    public bool Admit(IStateMachine store, UploadInput input, Transaction transaction)
    {
        // The device would have to discard a single write. A pending upload is forgotten only once it is applied, so
        // the rows must be read after that check.
        if (input.Writes.Length <= 1 || IsPending(input.Sender))
        {
            return true;
        }

        using var rows = store.Read();
        var work = new TransactionWork(rows);
        if (work.Add(transaction).Any(_ => work.Parsed[0].IsTooMuch))
        {
            // A retry, or an upload that is out of step, merges nothing.
            return input.Sender is { } sender && !sender.IsNext(rows);
        }

        Remember(input.Sender);
        return true;
    }

    /// <summary>Forgets an upload whose entry has been applied.</summary>
    public void Forget(UploadSender sender)
    {
        lock (_pending)
        {
            _pending.Remove(sender.Hash);
        }
    }

    private bool IsPending(UploadSender? sender)
    {
        lock (_pending)
        {
            return sender is not null && _pending.Contains(sender.Hash);
        }
    }

    private void Remember(UploadSender? sender)
    {
        lock (_pending)
        {
            if (_pending.Count >= MaxPending)
            {
                _pending.Clear();
            }

            if (sender is not null)
            {
                _pending.Add(sender.Hash);
            }
        }
    }
}
