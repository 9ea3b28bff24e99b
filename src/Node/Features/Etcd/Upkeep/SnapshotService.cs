using System.Security.Cryptography;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Snapshots;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Features.Etcd.Upkeep;

/// <summary>
/// The method <c>Snapshot</c> of etcd's <c>Maintenance</c> service. It streams this node's rows and leases as a file
/// from which etcd can be restored.
/// </summary>
internal sealed class SnapshotService(NodeServices api, NodeSession session, EtcdHeaders headers)
{
    /// <summary>How many bytes of rows are sorted in memory.</summary>
    private const int MaxInMemory = 32 << 20;

    private static readonly TimeSpan _stallCheckPeriod = TimeSpan.FromSeconds(1);

    /// <summary>Sends the file, followed by its SHA-256, which etcd's tools expect.</summary>
    public async ValueTask<EtcdStatus> SaveAsync(EtcdCall call, IEtcdStream stream)
    {
        var (request, error) = await stream.ReadAsync(SnapshotRequest.Parser, call.Aborted);
        if (request is null)
        {
            return error ?? new EtcdStatus(StatusCode.Internal, "grpc: a request message is expected");
        }

        await stream.EndReadingAsync(call.Aborted);

        // The rows of such a node would make a valid snapshot of nothing.
        if (api.Consensus.Leadership.IsRebuilding || api.Get<BackupSource>().HasNeverCaughtUp)
        {
            return EtcdStatus.TryAnother;
        }

        // A client that stops reading must not keep the backup slot and the disk space.
        await using var stallTimer = api.Time.CreateTimer(
            static stream => ((IEtcdStream)stream!).AbortIfStalled(EtcdLimits.MaxStall),
            stream,
            _stallCheckPeriod,
            _stallCheckPeriod
        );
        // A snapshot counts as a backup, of which only a few may run at once.
        if (!api.Get<BackupSource>().TryEnter())
        {
            return EtcdStatus.TooManyRequests;
        }

        try
        {
            using var rows = new SortedRecords(api.Options.Data, MaxInMemory, HasDiskSpace);
            var (file, revision) = await Task.Run(() => LayOut(rows, call.Aborted), call.Aborted);
            await SendAsync(file, headers.At(revision), stream);
            return EtcdStatus.Ok;
        }
        catch (NoDiskSpaceException)
        {
            return EtcdStatus.NoSpace;
        }
        finally
        {
            api.Get<BackupSource>().Leave();
        }
    }

    /// <summary>
    /// Copies the rows of one revision into <paramref name="rows"/>, which sorts them and may spill to disk. Then it
    /// computes the layout of the file, which has the format of bbolt, etcd's storage engine.
    /// </summary>
    private (BoltFile File, long Revision) LayOut(SortedRecords rows, CancellationToken stop)
    {
        AppliedPosition position;
        List<(long Id, TimeSpan Ttl)> leases;
        using (var view = session.Read())
        {
            position = view.Position;
            leases =
            [
                .. LeaseRecord
                    .Range(view, KeyRange.All)
                    .Select(static row =>
                        (
                            LeaseRecord.IdOf(row.Key.Span),
                            TimeSpan.FromMilliseconds(LeaseRecord.Read(row.Value.Span).TtlMs)
                        )
                    ),
            ];
            SnapshotContent.Sort(view, rows, stop);
        }

        return (new BoltFile(SnapshotContent.Of(position, rows, leases), stop), position.Revision);
    }

    private static async ValueTask SendAsync(BoltFile file, ResponseHeader header, IEtcdStream stream)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var left = file.Length;
        foreach (var chunk in file.Read())
        {
            hash.AppendData(chunk.Span);
            left -= chunk.Length;
            await stream.WriteAsync(
                new SnapshotResponse
                {
                    Header = header,
                    RemainingBytes = (ulong)left,
                    Blob = UnsafeByteOperations.UnsafeWrap(chunk),
                }
            );
        }

        await stream.WriteAsync(
            new SnapshotResponse { Header = header, Blob = UnsafeByteOperations.UnsafeWrap(hash.GetHashAndReset()) }
        );
    }

    /// <summary>
    /// Whether the disk has space for this many more bytes, beyond its reserve and the stores' working space. Always
    /// true if no reserve is configured.
    /// </summary>
    private bool HasDiskSpace(long bytes) =>
        api.Space?.GetRecent() is not { Reserve: > 0 } space || space.Free - bytes >= space.Reserve + space.Working;
}
