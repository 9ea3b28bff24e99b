#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>The mutants of uploads, which <c>chaos devices</c> must catch.</summary>
public static class UploadMutants
{
    /// <summary>An upload with the last number is applied again.</summary>
    public const string IgnoreNumber = "upload-ignores-number";

    /// <summary>Any upload with the last number is replayed, whatever its bytes.</summary>
    public const string IgnoreHash = "upload-ignores-hash";

    /// <summary>Any later number is applied.</summary>
    public const string AllowGaps = "upload-allows-gaps";

    /// <summary>A replay names no rejections.</summary>
    public const string ReplayWithoutRejections = "upload-replays-without-refusals";

    /// <summary>A sum takes the device's value.</summary>
    public const string SumAsValue = "upload-sum-as-value";

    /// <summary>A rejected write keeps the rows before the one that was rejected.</summary>
    public const string HalfWrite = "upload-half-write";

    /// <summary>All of them.</summary>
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
