namespace RaftCluster.StateMachine;

/// <summary>The kinds of <see cref="OperationResult"/>, as they are numbered in a stored outcome.</summary>
internal enum ResultKind : byte
{
    Written = 1,
    Deleted = 2,
    RangeDeleted = 3,
    Got = 4,
    Ranged = 5,
    Patched = 6,
    Added = 7,
    LeaseGranted = 8,
    LeasesEnded = 9,

    // LockHeld means that the requester holds the lock, and LockTaken that another owner does.
    LockHeld = 10,
    LockQueued = 11,
    LockTaken = 12,
    LockReleased = 13,
    Compacted = 20,
    Merged = 21,
    Chosen = 41,

    // Like Ranged, with a row count of 32 bits instead of 16.
    LongRanged = 42,
    Uploaded = 105,
}

/// <summary>
/// Decodes a result in a stored outcome: its kind, followed by its fields. docs/internals/formats/entry.md specifies
/// the bytes.
/// </summary>
internal static class ResultCodec
{
    public static OperationResult Read(scoped ref SpanReader reader) =>
        (ResultKind)reader.U8("result kind") switch
        {
            ResultKind.Written => OperationResult.Written.Read(ref reader),
            ResultKind.Deleted => OperationResult.Deleted.Read(ref reader),
            ResultKind.RangeDeleted => OperationResult.RangeDeleted.Read(ref reader),
            ResultKind.Got => OperationResult.Got.Read(ref reader),
            ResultKind.Ranged => OperationResult.Ranged.Read(ref reader, isLong: false),
            ResultKind.Patched => OperationResult.Patched.Read(ref reader),
            ResultKind.Added => OperationResult.Added.Read(ref reader),
            ResultKind.LeaseGranted => OperationResult.LeaseGranted.Read(ref reader),
            ResultKind.LeasesEnded => OperationResult.LeasesEnded.Read(ref reader),
            ResultKind.LockHeld => OperationResult.LockHeld.Read(ref reader),
            ResultKind.LockQueued => OperationResult.LockQueued.Read(ref reader),
            ResultKind.LockTaken => OperationResult.LockTaken.Read(ref reader),
            ResultKind.LockReleased => OperationResult.LockReleased.Read(ref reader),
            ResultKind.Compacted => OperationResult.Compacted.Read(ref reader),
            ResultKind.Uploaded => OperationResult.Uploaded.Read(ref reader),
            ResultKind.Merged => OperationResult.Merged.Read(ref reader),
            ResultKind.Chosen => OperationResult.Chosen.Read(ref reader),
            ResultKind.LongRanged => OperationResult.Ranged.Read(ref reader, isLong: true),
            _ => Unknown(ref reader),
        };

    private static OperationResult Unknown(scoped ref SpanReader reader)
    {
        reader.Require(false, "result kind is unknown");
        return null!; // Not reached: Require has thrown.
    }
}
