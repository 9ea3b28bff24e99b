namespace RaftCluster.Shared;

/// <summary>
/// Recognizes the form in which <c>TimeText</c> stores the values of a timestamp column. It is a separate class because
/// the state machine needs it too, and must not use the date and time types that <c>TimeText</c> uses.
/// </summary>
internal static class StoredTime
{
    /// <summary>The <c>format</c> of such a column in a table's definition.</summary>
    public const string Format = "date-time";

    /// <summary>
    /// Whether a JSON string, with its quotes, looks like <c>"2030-01-31T18:00:00.000000Z"</c>. Every read calls this,
    /// so it checks only the length and four of the separators.
    /// </summary>
    public static bool Matches(ReadOnlySpan<byte> json) =>
        json.Length == 29 && json[5] == '-' && json[11] == 'T' && json[20] == '.' && json[27] == 'Z';
}
