#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>
/// The mutants of devices' uploads: deliberate bugs that <c>chaos devices</c> enables by name, and must detect. Each
/// summary describes the wrong behaviour. Without them, an upload is applied only if it has the device's next number,
/// and an exact retry gets the stored outcome (a replay).
/// </summary>
public static class UploadMutants
{
    /// <summary>A retry of the last upload is applied again.</summary>
    public const string IgnoreNumber = "upload-ignores-number";

    /// <summary>Any upload with the last number is replayed, whatever its bytes.</summary>
    public const string IgnoreHash = "upload-ignores-hash";

    /// <summary>An upload is applied although it skips numbers.</summary>
    public const string AllowGaps = "upload-allows-gaps";

    /// <summary>A replay names no rejections.</summary>
    public const string ReplayWithoutRejections = "upload-replays-without-refusals";

    /// <summary>A sum column takes the device's value, instead of adding the device's change.</summary>
    public const string SumAsValue = "upload-sum-as-value";

    /// <summary>A write that is rejected at one of its rows still stores the rows before that one.</summary>
    public const string HalfWrite = "upload-half-write";

    public static readonly IReadOnlyList<string> All =
    [
        IgnoreNumber,
        IgnoreHash,
        AllowGaps,
        ReplayWithoutRejections,
        SumAsValue,
        HalfWrite,
    ];
}
#endif
