using RaftCluster.Shared;

namespace RaftCluster.Node.Configuration;

/// <content>Folders and files. One that is there is taken by whatever name it has; nothing is made by a name that nobody meant.</content>
public sealed partial class OptionReader
{
    /// <summary>A folder that is made when it is not there.</summary>
    /// <param name="name">The option.</param>
    /// <param name="content">What is in it when it has data.</param>
    private string Folder(string name, string content)
    {
        var path = Text(name);
        if (Doubt(path) is { } doubt)
        {
            if (Directory.Exists(path) && Directory.EnumerateFileSystemEntries(path, content).Any())
            {
                _warnings.Add(
                    $"{Where(name)} '{PathText.Show(path)}' {doubt}. The folder exists and has data, so it is used");
            }
            else
            {
                Fault(name, $"'{PathText.Show(path)}' {doubt}");
            }
        }

        return path;
    }

    /// <summary>A file that somebody made, or that is made by this name for once.</summary>
    private string ExistingFile(string name)
    {
        var path = Text(name);
        if (Doubt(path) is { } doubt && !File.Exists(path))
        {
            Fault(name, $"'{PathText.Show(path)}' {doubt}");
        }

        return path;
    }

    private static string? Doubt(string path) => string.IsNullOrWhiteSpace(path) ? null : PathText.Doubt(path);
}
