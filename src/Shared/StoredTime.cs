namespace RaftCluster.Shared;

/// <summary>Recognizes what <c>TimeText</c> writes. The state machine has this part, but may use no calendar.</summary>
internal static class StoredTime
{
    public const string Format = "date-time";

    /// <summary>Whether a JSON string has the stored form. Every read asks, so this looks at no digit.</summary>
    public static bool Matches(ReadOnlySpan<byte> json) =>
        json.Length == 29 && json[5] == '-' && json[11] == 'T' && json[20] == '.' && json[27] == 'Z';
}
