using System.Diagnostics;
using System.Globalization;

namespace RaftCluster.Chaos.Ageing;

/// <summary>What <c>chaos ageing</c> measures, and how much of a rise it takes for chance.</summary>
internal sealed class AgeFigures
{
    private const double MiB = 1 << 20;

    public Growth Memory { get; } = new("memory in MiB", noise: 2);

    public Growth Handles { get; } = new("open files", noise: 1);

    public Growth Threads { get; } = new("threads", noise: 1);

    public Growth Files { get; } = new("files in the data folder", noise: 1);

    public Growth Bytes { get; } = new("MiB in the data folder, without logs", noise: 1);

    /// <summary>What a start leaves behind shows only on the nodes that are restarted.</summary>
    public Growth RestartedFiles { get; } = new("files of the restarted nodes", noise: 2);

    public Growth RestartedBytes { get; } = new("MiB of the restarted nodes, without logs", noise: 2);

    public Growth Archived { get; } = new("files in the archive", noise: 5);

    public Growth Start { get; } = new("seconds of a start", noise: 0.25);

    /// <summary>Other programs hardly change this, so it shows a smaller rise than the clock does.</summary>
    public Growth StartWork { get; } = new("processor seconds of a start", noise: 0.03);

    public Growth[] All =>
        [Memory, Handles, Threads, Files, Bytes, RestartedFiles, RestartedBytes, Archived, Start, StartWork];

    /// <summary>Records the start of a node that has just become ready.</summary>
    public void AddStart(int processId, TimeSpan time)
    {
        using var process = Process.GetProcessById(processId);
        Start.Add(time.TotalSeconds);
        StartWork.Add(process.TotalProcessorTime.TotalSeconds);
    }

    /// <summary>Measures a day, and returns a line about it.</summary>
    /// <param name="processId">The node that is never restarted.</param>
    /// <param name="data">Its data folder.</param>
    /// <param name="restarted">The data folders of the others.</param>
    /// <param name="archive">The archive's folder.</param>
    public string AddDay(int processId, string data, IEnumerable<string> restarted, string archive)
    {
        var process = $"/proc/{processId}";
        var status = File.ReadAllLines($"{process}/status").Select(line => line.Split(':')).ToLookup(pair => pair[0]);
        var memory = NumberOf("RssAnon") / 1024;
        var (files, mebibytes) = SizeOf(data);
        var others = restarted.Select(SizeOf).ToList();
        var archived = FilesIn(archive).Count;
        Memory.Add(memory);
        Threads.Add(NumberOf("Threads"));
        Handles.Add(Directory.GetFileSystemEntries($"{process}/fd").Length);
        Files.Add(files);
        Bytes.Add(mebibytes);
        RestartedFiles.Add(others.Sum(other => other.Files));
        RestartedBytes.Add(others.Sum(other => other.Mebibytes));
        Archived.Add(archived);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{memory:0} MiB of memory, {files} files of {mebibytes:0} MiB, {archived} archived"
        );

        double NumberOf(string name) =>
            double.Parse(status[name].Single()[1].Trim().Split(' ')[0], CultureInfo.InvariantCulture);
    }

    /// <summary>Logs take their space in large steps, so the number of files shows their growth better.</summary>
    private static (int Files, double Mebibytes) SizeOf(string data)
    {
        var files = FilesIn(data);
        return (files.Count, files.Where(file => file.Directory?.Name != "log").Sum(file => file.Length) / MiB);
    }

    /// <summary>Nodes remove files meanwhile. Exists reads the length too, so that can't fail later.</summary>
    public static List<FileInfo> FilesIn(string folder)
    {
        try
        {
            return
            [
                .. new DirectoryInfo(folder).GetFiles().Where(file => file.Exists),
                .. Directory.GetDirectories(folder).SelectMany(FilesIn),
            ];
        }
        catch (DirectoryNotFoundException)
        {
            return [];
        }
    }
}
