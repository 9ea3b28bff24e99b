namespace RaftCluster.Tests;

/// <summary>Reads a file that a node has open for writing. On Windows, the methods of <see cref="File"/> can't.</summary>
internal static class LiveFile
{
    public static string Text(string path)
    {
        using var reader = new StreamReader(
            File.Open(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete)
        );
        return reader.ReadToEnd();
    }

    public static string[] Lines(string path) =>
        Text(path).Split('\n') switch
        {
            [.. var complete, ""] => complete,
            var lines => lines,
        };
}
