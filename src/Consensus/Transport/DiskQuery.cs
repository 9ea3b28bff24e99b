using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>A node that doubts its disk asks a voter how that one's disk does.</summary>
/// <param name="Waited">How long the sender has waited for an fsync; zero if it needs no probe.</param>
internal readonly record struct DiskQuery(DiskHealth Health, TimeSpan Waited)
{
    public byte[] ToFrame() => Frame.Numbers(FrameKind.CompareDisk, (long)Health, Waited.Ticks);

    public static DiskQuery Read(ReadOnlyMemory<byte> body)
    {
        var reader = SpanReader.OfUntrusted(body.Span);
        var health = reader.I64();
        return health is >= 0 and <= (long)DiskHealth.Stalled
            ? new DiskQuery((DiskHealth)health, TimeSpan.FromTicks(reader.I64()))
            : throw new InvalidDataException($"unknown disk health value {health}");
    }
}

/// <summary>A voter's response to a <see cref="DiskQuery"/>.</summary>
/// <param name="SyncTime">How long its syncs take.</param>
/// <param name="HasSynced">Whether it has written and synced since the query arrived.</param>
/// <param name="WasSlow">Whether its own disk was lately slower than the others'.</param>
internal readonly record struct DiskReply(long Term, long Applied, TimeSpan SyncTime, bool HasSynced, bool WasSlow)
{
    public byte[] ToFrame() =>
        Frame.Numbers(FrameKind.CompareDiskReply, Term, Applied, SyncTime.Ticks, HasSynced ? 1 : 0, WasSlow ? 1 : 0);

    public static DiskReply Read(ReadOnlyMemory<byte> body)
    {
        var reader = SpanReader.OfUntrusted(body.Span);
        return new DiskReply(
            Term: reader.I64(),
            Applied: reader.I64(),
            SyncTime: TimeSpan.FromTicks(Math.Clamp(reader.I64(), 0, TimeSpan.TicksPerDay)),
            HasSynced: reader.I64() != 0,
            WasSlow: reader.I64() != 0
        );
    }
}
