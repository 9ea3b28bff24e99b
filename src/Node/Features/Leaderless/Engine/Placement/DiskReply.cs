using System.Text;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// What a member reports about its disk, so that the leader can decide which partitions it stores: <c>id:u64,
/// weight:i32, low:u8, zone</c>.
/// </summary>
/// <param name="Id">The id of its replica.</param>
/// <param name="Weight">Its relative share of the partitions, from its options.</param>
/// <param name="IsLow">Whether the disk has too little free space to accept rows.</param>
/// <param name="Zone">The group of members with which it may fail together, from its options.</param>
internal sealed record DiskReply(ulong Id, int Weight, bool IsLow, string Zone)
{
    private const int WeightOffset = sizeof(ulong);
    private const int IsLowOffset = WeightOffset + sizeof(int);
    private const int ZoneOffset = IsLowOffset + sizeof(byte);

    /// <summary>Reads a response. Its <c>Record</c> is the payload, which here holds no row.</summary>
    public static DiskReply Of(ReplicaResponse response) =>
        new(
            BitConverter.ToUInt64(response.Record.Span),
            BitConverter.ToInt32(response.Record.Span[WeightOffset..]),
            response.Record.Span[IsLowOffset] == 1,
            Encoding.UTF8.GetString(response.Record.Span[ZoneOffset..])
        );

    public ReplicaResponse ToResponse() =>
        ReplicaResponse.WithRecord(
            (byte[])
                [
                    .. BitConverter.GetBytes(Id),
                    .. BitConverter.GetBytes(Weight),
                    IsLow ? (byte)1 : (byte)0,
                    .. Encoding.UTF8.GetBytes(Zone),
                ]
        );
}
