namespace RaftCluster.Node.Platform.Configuration;

internal static class FilePathCheck
{
    /// <summary>
    /// Returns an error message if the path is a folder. The operating system would only report denied access, which
    /// looks like a problem with permissions.
    /// </summary>
    /// <returns>Null if the path is not a folder.</returns>
    public static string? Validate(string path) =>
        Directory.Exists(path) ? $"{path} is a directory, and a file is expected" : null;
}
