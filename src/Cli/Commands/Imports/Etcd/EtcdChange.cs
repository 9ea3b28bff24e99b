using Google.Protobuf;

namespace RaftCluster.Cli;

/// <summary>A change in etcd that is to be replayed in the target cluster.</summary>
/// <param name="Revision">Its revision in etcd.</param>
/// <param name="Key">The row's key in the target cluster.</param>
/// <param name="Value">The row's value.</param>
/// <param name="Lease">The row's lease in etcd; 0 for none.</param>
/// <param name="Version">The row's version: 1 recreates the row, and 0 deletes it.</param>
internal sealed record EtcdChange(long Revision, ByteString Key, ByteString Value, long Lease, long Version)
{
    internal static EtcdChange Delete(long revision, ByteString key) => new(revision, key, ByteString.Empty, 0, 0);
}
