namespace RaftCluster.StateMachine;

/// <summary>
/// The kinds of <see cref="Operation"/>, as they are numbered in a log entry. An operation with two encodings has two
/// kinds, so that old entries stay readable: a <c>LongRange</c> is a <c>Range</c> with a wider limit, and a
/// <c>Raise</c> is a <c>Compact</c> that may jump to a future revision.
/// </summary>
internal enum OperationKind : byte
{
    Put = 1,
    Delete = 2,
    DeleteRange = 3,
    Get = 4,
    Range = 5,
    Patch = 6,
    Add = 7,
    GrantLease = 8,
    EndLeases = 9,
    AcquireLock = 10,
    ReleaseLock = 11,
    LeaveQueue = 12,
    GrantExtendedLease = 14,
    EndLeasesByCreation = 15,
    Compact = 20,
    MergeRow = 21,
    MergeChanges = 22,
    Rewrite = 40,
    Choose = 41,
    LongRange = 42,
    Raise = 43,
    Append = 44,
    RenewExpiry = 74,
    TrimLease = 75,
    Import = 94,
    SaveProgress = 100,
    Upload = 105,
    UploadWithQuota = 130,
    ForgetDevice = 131,
    DefineIndex = 150,
    StepIndex = 151,
    WidenIndexes = 152,
    FillIndex = 153,
    DeleteLargeRange = 160,
    FinishRange = 161,
}

/// <summary>
/// Encodes and decodes an operation: its kind, followed by its fields. docs/internals/formats/entry.md specifies the
/// bytes.
/// </summary>
internal static class OperationCodec
{
    public static void Write(ByteWriter writer, Operation operation)
    {
        writer.U8((byte)operation.Kind);
        operation.Write(writer);
    }

    public static Operation Read(scoped ref SpanReader reader) =>
        (OperationKind)reader.U8("operation kind") switch
        {
            OperationKind.Put => Operation.Put.Read(ref reader),
            OperationKind.Delete => Operation.Delete.Read(ref reader),
            OperationKind.DeleteRange => Operation.DeleteRange.Read(ref reader),
            OperationKind.DeleteLargeRange => Operation.DeleteRange.ReadWithParts(ref reader),
            OperationKind.FinishRange => Operation.DeleteRange.ReadLastStep(ref reader),
            OperationKind.Get => Operation.Get.Read(ref reader),
            OperationKind.Range => Operation.Range.Read(ref reader, isLong: false),
            OperationKind.Patch => Operation.Patch.Read(ref reader),
            OperationKind.Add => Operation.Add.Read(ref reader),
            OperationKind.GrantLease => Operation.GrantLease.Read(ref reader, isExtended: false),
            OperationKind.EndLeases => Operation.EndLeases.Read(ref reader, hasCreatedRevisions: false),
            OperationKind.AcquireLock => Operation.AcquireLock.Read(ref reader),
            OperationKind.ReleaseLock => Operation.ReleaseLock.Read(ref reader),
            OperationKind.LeaveQueue => Operation.LeaveQueue.Read(ref reader),
            OperationKind.GrantExtendedLease => Operation.GrantLease.Read(ref reader, isExtended: true),
            OperationKind.EndLeasesByCreation => Operation.EndLeases.Read(ref reader, hasCreatedRevisions: true),
            OperationKind.Compact => Operation.Compact.Read(ref reader, raises: false),
            OperationKind.MergeChanges => Operation.MergeChanges.Read(ref reader),
            OperationKind.MergeRow => Operation.MergeRow.Read(ref reader),
            OperationKind.Rewrite => Operation.Rewrite.Read(ref reader),
            OperationKind.Choose => Operation.Choose.Read(ref reader),
            OperationKind.LongRange => Operation.Range.Read(ref reader, isLong: true),
            OperationKind.Raise => Operation.Compact.Read(ref reader, raises: true),
            OperationKind.SaveProgress => Operation.SaveProgress.Read(ref reader),
            OperationKind.Append => Operation.Append.Read(ref reader),
            OperationKind.Import => Operation.Import.Read(ref reader),
            OperationKind.Upload => UploadCodec.Read(ref reader, hasQuota: false),
            OperationKind.UploadWithQuota => UploadCodec.Read(ref reader, hasQuota: true),
            OperationKind.ForgetDevice => Operation.ForgetDevice.Read(ref reader),
            OperationKind.RenewExpiry => Operation.RenewExpiry.Read(ref reader),
            OperationKind.TrimLease => Operation.TrimLease.Read(ref reader),
            OperationKind.DefineIndex => Operation.DefineIndex.Read(ref reader),
            OperationKind.StepIndex => Operation.StepIndex.Read(ref reader),
            OperationKind.WidenIndexes => new Operation.WidenIndexes(reader.ReadTable()),
            OperationKind.FillIndex => Operation.FillIndex.Read(ref reader),
            _ => Unknown(ref reader),
        };

    private static Operation Unknown(scoped ref SpanReader reader)
    {
        // Throws, because the condition is false. The return is never reached.
        reader.Require(false, "operation kind is unknown");
        return null!;
    }
}
