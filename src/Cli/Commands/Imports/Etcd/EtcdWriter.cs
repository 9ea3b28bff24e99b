using Google.Protobuf;
using Grpc.Core;
using RaftCluster.Cli.EtcdMessages;

namespace RaftCluster.Cli;

/// <summary>
/// Replays changes in the target in order. Each etcd revision becomes one revision, and a request carries many.
/// </summary>
/// <param name="target">The target cluster.</param>
/// <param name="leases">The leases that the rows are on.</param>
/// <param name="rejected">Called with a row that can't be written, and the reason. It throws to end the import.</param>
/// <param name="steps">Learns that rows were written.</param>
internal sealed class EtcdWriter(
    EtcdNodes target,
    EtcdLeases leases,
    Action<ByteString, string> rejected,
    EarlierSteps steps
)
{
    // The limits of one request.
    private const int MaxChanges = 1024;
    private const int MaxBytes = 1 << 20;

    /// <summary>An allowance for the bytes that a change takes in a request besides its key and value.</summary>
    private const int BytesPerChange = 48;

    /// <summary>How often a batch is tried while one of its leases is missing in the target.</summary>
    private const int Tries = 5;

    /// <summary>Writes changes.</summary>
    /// <param name="changes">The changes, ordered by revision.</param>
    /// <param name="written">Receives the number of newly written changes.</param>
    /// <param name="stop">Cancels the call.</param>
    internal async Task WriteAsync(IEnumerable<EtcdChange> changes, Action<int>? written, CancellationToken stop)
    {
        foreach (var batch in Batches(changes))
        {
            await GrantLeasesAsync(batch, stop);
            await WriteBatchAsync(batch, stop);
            written?.Invoke(batch.Count);
        }
    }

    /// <summary>Splits changes into requests. A revision is split only if it is too large for one request.</summary>
    private static IEnumerable<List<EtcdChange>> Batches(IEnumerable<EtcdChange> changes)
    {
        var batch = new List<EtcdChange>();
        var bytes = 0;
        foreach (var change in changes)
        {
            while (batch.Count == MaxChanges || (batch.Count > 0 && bytes + LengthOf(change) > MaxBytes))
            {
                // The batch is full. Cut it before the revision of this change, so that the revision stays together. If
                // the batch has only that revision, or nothing of it, send all of it.
                var cut = batch.FindIndex(earlier => earlier.Revision == change.Revision) is > 0 and var at
                    ? at
                    : batch.Count;
                yield return batch[..cut];
                batch = batch[cut..];
                bytes = batch.Sum(LengthOf);
            }

            batch.Add(change);
            bytes += LengthOf(change);
        }

        if (batch.Count > 0)
        {
            yield return batch;
        }
    }

    private static int LengthOf(EtcdChange change) => change.Key.Length + change.Value.Length + BytesPerChange;

    /// <summary>Whether an error is specific to one row, so that the others can still be written.</summary>
    private static bool IsRowError(RpcException wrong) =>
        wrong.StatusCode is StatusCode.InvalidArgument or StatusCode.FailedPrecondition
        || (
            wrong.StatusCode == StatusCode.ResourceExhausted
            && wrong.Status.Detail.Contains("larger than max", StringComparison.Ordinal)
        );

    private Task GrantLeasesAsync(List<EtcdChange> batch, CancellationToken stop) =>
        leases.GrantMissingAsync(
            batch.Select(static change => change.Lease).Where(static lease => lease > 0).Distinct(),
            stop
        );

    private async Task WriteBatchAsync(List<EtcdChange> batch, CancellationToken stop)
    {
        for (var tries = 1; batch.Count > 0; )
        {
            try
            {
                batch = batch[await ImportAsync(batch, stop)..];
                steps.Record("etcd.import", Client.Outcome.Applied);
            }
            catch (RpcException gone) when (gone.StatusCode == StatusCode.NotFound && tries++ < Tries)
            {
                // A lease expired in the target while its clients keep it alive in etcd.
                await leases.RenewAsync(renewAll: true, stop);
                await GrantLeasesAsync(batch, stop);
            }
            catch (RpcException wrong) when (IsRowError(wrong) && batch.Count > 1)
            {
                // One of the rows is invalid. Bisect to find it, and write the others.
                await WriteBatchAsync(batch[..(batch.Count / 2)], stop);
                batch = batch[(batch.Count / 2)..];
            }
            catch (RpcException wrong) when (IsRowError(wrong))
            {
                rejected(batch[0].Key, wrong.Status.Detail);
                return;
            }
            catch (RpcException failed)
            {
                throw EtcdException.Of(target.Name, failed);
            }
        }
    }

    /// <summary>Writes changes with the target's own import call, which keeps the versions of the rows.</summary>
    /// <returns>How many of the changes are written.</returns>
    private async Task<int> ImportAsync(List<EtcdChange> batch, CancellationToken stop)
    {
        var request = new ImportRequest();
        request.Changes.AddRange(
            batch.Select(
                (change, at) =>
                    new ImportedChange
                    {
                        Key = change.Key,
                        Value = change.Value,
                        Lease = LeaseOf(change),
                        Version = change.Version,
                        BeginsRevision = at > 0 && batch[at - 1].Revision != change.Revision,
                    }
            )
        );
        var response = await target.CallAsync(
            (invoker, options) => new Migration.MigrationClient(invoker).ImportAsync(request, options),
            stop,
            isWrite: true
        );
        return response.Written;
    }

    /// <summary>The change's lease; 0, for none, if it has none or the target has no copy of that lease.</summary>
    private long LeaseOf(EtcdChange change) => leases.Has(change.Lease) ? change.Lease : 0;
}
