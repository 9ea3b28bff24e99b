namespace RaftCluster.Cli;

internal enum ExportFormat
{
    /// <summary>An object on each line.</summary>
    Ndjson,

    /// <summary>An array of the same objects.</summary>
    Json,

    Csv,
}
