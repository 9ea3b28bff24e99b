using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Configuration;

/// <content>
/// The reader parses a node's options. This part reads paths, and guards against creating a folder under a mistyped
/// one. <c>Text(name)</c> returns an option's text, and reports a missing or empty one. <c>AddError</c> records an
/// error, and the reading continues with a placeholder, so that all errors are reported together.
/// </content>
public sealed partial class OptionReader
{
    /// <summary>
    /// Reads the path of a folder that is created if it does not exist. A path that looks mistyped is accepted only if
    /// the folder already has data.
    /// </summary>
    /// <param name="content">A search pattern for the files that show that it has data.</param>
    private string ReadFolder(string name, string content)
    {
        var path = Text(name);
        if (CheckPath(path) is { } problem)
        {
            if (Directory.Exists(path) && Directory.EnumerateFileSystemEntries(path, content).Any())
            {
                _warnings.Add(
                    $"{SourceOf(name)} '{PathText.Escape(path)}' {problem}. The directory exists and has data, so it "
                        + "is used"
                );
            }
            else
            {
                AddError(name, $"'{PathText.Escape(path)}' {problem}");
            }
        }

        return path;
    }

    /// <summary>Reads the path of a file. A path that looks mistyped is accepted only if the file exists.</summary>
    private string ReadFilePath(string name)
    {
        var path = Text(name);
        if (CheckPath(path) is { } problem && !File.Exists(path))
        {
            AddError(name, $"'{PathText.Escape(path)}' {problem}");
        }

        return path;
    }

    /// <summary>
    /// Why a path looks mistyped; null if it does not. <c>Text</c> has already reported a missing or empty one.
    /// </summary>
    private static string? CheckPath(string path) =>
        string.IsNullOrWhiteSpace(path) ? null : PathText.FindMistake(path);
}
