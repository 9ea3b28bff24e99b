using RaftCluster.Client;
using RaftCluster.Replica.Storage;

namespace RaftCluster.Replica.Sync;

/// <summary>
/// Sends the outbox's pending writes to the cluster, one numbered upload at a time. An upload is resent until it gets a
/// response. After a restore, which starts a new history, it first checks which uploads the cluster has lost.
/// </summary>
/// <remarks>
/// The cluster remembers each device's last upload, so one that is sent twice is applied once. An upload ends in one of
/// four ways: the cluster applies it; the cluster expects another number ("out of step"); no node can read it, and its
/// writes are packed again in smaller uploads; or it is too long for a poor link, and is cancelled and packed again.
/// </remarks>
#pragma warning disable CA1001 // The semaphore has no handle.
internal sealed class Uploader(DeviceStore store, ClusterCalls cluster, TimeProvider time)
#pragma warning restore CA1001
{
    /// <summary>
    /// If the history changes more often than this in one call, the endpoints must belong to different clusters.
    /// </summary>
    private const int MaxHistories = 5;

    // Allows one push at a time, because uploads are numbered in sequence.
    private readonly SemaphoreSlim _gate = new(1);

    // The limits of the next upload, in bytes and in writes. They shrink after a failure, and grow after a success.
    private readonly TransferSize _size = new(Outbox.MaxUploadLength);
    private int _maxWrites = Outbox.MaxRows;

    /// <summary>
    /// Uploads until all earlier writes are applied or rejected. In a new history, first finds out which writes it
    /// lacks.
    /// </summary>
    public async Task PushAsync(CancellationToken cancellation)
    {
        var newestWrite = await store.ReadAsync(() => store.Outbox.Newest, cancellation);
        await _gate.WaitAsync(cancellation);
        try
        {
            for (var historyChanges = 0; ; )
            {
                // history identifies the cluster's history that the device follows; null for none yet. isChecked says
                // whether the device knows which of its uploads that history has.
                var (history, isChecked, hasWork) = await store.ReadAsync(
                    () => (store.Device.History, store.Device.IsChecked, store.Outbox.HasPendingUpTo(newestWrite)),
                    cancellation
                );
                if (isChecked && !hasWork)
                {
                    return;
                }

                if (history is null)
                {
                    var token = await cluster.ReadHistoryAsync(cancellation);
                    await store.WriteAsync(() => store.Device.EnterHistory(token), cancellation);
                    continue;
                }

                try
                {
                    await (isChecked ? SendAsync(history, cancellation) : ReconcileAsync(history, cancellation));
                }
                catch (RaftClusterException failed)
                    when (ClusterCalls.IsOfOtherHistory(RejectionIn(failed)) && historyChanges++ < MaxHistories)
                {
                    // The cluster was restored. The next round adopts its new history.
                    await store.LeaveHistoryAsync(history, cancellation);
                }
            }
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Returns the last response's error, unwrapping it if an earlier attempt's outcome was unknown.</summary>
    private static RaftClusterException RejectionIn(RaftClusterException failed) =>
        failed is OutcomeUnknownException { InnerException: RaftClusterException inner } ? inner : failed;

    /// <summary>
    /// Whether the bytes themselves are rejected, by a node or by a proxy, so that repeating them can't help.
    /// </summary>
    private static bool IsUnreadable(Problem problem) =>
        problem.Status == 413
        || (problem.Code == "malformed" && problem.Field?.StartsWith("writes", StringComparison.Ordinal) == true);

    /// <summary>
    /// Fetches the last upload that a history has of each id that this device has used, and rejects the writes that the
    /// history lacks.
    /// </summary>
    private async Task ReconcileAsync(string history, CancellationToken cancellation)
    {
        var lastUploads = new Dictionary<string, LastUpload>();
        foreach (var id in await store.ReadAsync(store.Uploads.DeviceIds, cancellation))
        {
            lastUploads[id] = await cluster.ReadLastUploadAsync(id, history, cancellation);
        }

        await store.WriteIfInHistoryAsync(
            history,
            () => store.Uploads.Reconcile(lastUploads, time.GetUtcNow()),
            cancellation
        );
    }

    /// <summary>Sends the upload that has no response yet, or else a new one, and stores the outcome.</summary>
    private async Task SendAsync(string history, CancellationToken cancellation)
    {
        var upload = await store.WriteAsync(
            () => store.Uploads.First() ?? store.Uploads.Next(_maxWrites, _size.Bytes),
            cancellation
        );
        if (upload is null)
        {
            return;
        }

        // An upload that was built before the limit shrank is withdrawn, so that its writes go in smaller ones.
        var isTooLong = upload.Writes > 1 && upload.Body.Length > _size.Bytes;
        if (isTooLong && await TryCancelAsync(upload, history, cancellation))
        {
            return;
        }

        // Each outcome is stored by one action, which runs below in a transaction of the device's file.
        Action recordOutcome;
        var wasUnapplied = store.Uploads.IsOpenUnapplied;
        store.Uploads.IsOpenUnapplied = false;
        try
        {
            var (revision, rejected) = await cluster.UploadAsync(upload.Body, history, cancellation);
            recordOutcome = () => store.Uploads.RecordResponse(upload, revision, rejected, time.GetUtcNow());
            _maxWrites = Math.Min(Outbox.MaxRows, _maxWrites + 1 + (_maxWrites / 2));
            _size.Grow();
        }
        catch (RaftClusterException failed) when (failed.Code == Rejection.OutOfStepCode)
        {
            recordOutcome = OutOfStepOutcome(upload, failed.Problem!);
        }
        catch (RaftClusterException failed)
            when (upload.Writes > 0 && failed.Problem is { } problem && IsUnreadable(problem))
        {
            recordOutcome = () => RecordUnreadable(upload, problem);
        }
        catch (Exception failure)
        {
            store.Uploads.IsOpenUnapplied =
                wasUnapplied && failure is RaftClusterException { Outcome: Outcome.NotApplied };
            if (TransferSize.IsBrokenTransfer(failure))
            {
                _size.Shrink(upload.Body.Length);
            }

            throw;
        }

        await store.WriteIfInHistoryAsync(history, recordOutcome, cancellation);
    }

    /// <summary>
    /// What to store when the cluster expects another upload number. If its last upload is the cancellation of this
    /// one, only the response to that was lost. Otherwise the device gives up its id, and rejects its pending writes.
    /// </summary>
    private Action OutOfStepOutcome(OpenUpload upload, Problem problem)
    {
        var last = new LastUpload(problem.Number ?? 0, problem.Hash);
        if (upload.WasCancelled(last))
        {
            return () => store.Uploads.RecordCancelled(upload, time.GetUtcNow());
        }

        // A copy of the file has got past the empty first upload. The second one shows whether it sent the same writes.
        if (upload.Writes == 0 && last.Number > upload.Number)
        {
            return () => store.Uploads.RecordFirst(upload, time.GetUtcNow());
        }

        return () => store.Uploads.Abandon(mayBeApplied: true);
    }

    /// <summary>
    /// Withdraws an upload that no node can read, and halves the number of writes in the next one. That repeats until
    /// the unreadable write is alone in its upload and is rejected, so that the others get through.
    /// </summary>
    private void RecordUnreadable(OpenUpload upload, Problem problem)
    {
        var why = new Rejection(problem.Code ?? "too-large", problem.Detail, Row: null, Columns: []);
        var writeCount = store.Uploads.Unpack(upload, why);
        _maxWrites = Math.Max(1, writeCount / 2);
    }

    /// <summary>
    /// Withdraws an upload that is too large for the link. It may still arrive, so an empty upload claims its number
    /// first.
    /// </summary>
    /// <returns>
    /// False if the number is already used. Only resending the upload itself can then reveal its outcome.
    /// </returns>
    private async Task<bool> TryCancelAsync(OpenUpload upload, string history, CancellationToken cancellation)
    {
        try
        {
            _ = await cluster.UploadAsync(upload.Cancellation, history, cancellation);
        }
        catch (RaftClusterException failed) when (failed.Code == Rejection.OutOfStepCode)
        {
            return false;
        }

        await store.WriteIfInHistoryAsync(
            history,
            () => store.Uploads.RecordCancelled(upload, time.GetUtcNow()),
            cancellation
        );
        return true;
    }
}
