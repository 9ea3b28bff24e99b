extern alias node;

using node::RaftCluster.Shared;

namespace RaftCluster.Tests.Shared;

/// <summary>Paths as shells, compose files and environment files hand them over.</summary>
public sealed class PathTextTests
{
    [Theory]
    [InlineData("\"/data/n1\"", "a quotation mark in it, \"")]
    [InlineData("“/data/n1”", "a quotation mark in it, “")]
    [InlineData("'/data/n1'", "a quotation mark around it, '")]
    [InlineData("~/raft", "begins with ~")]
    [InlineData("$HOME/raft", "a variable")]
    [InlineData("/data/${NODE}", "a variable")]
    [InlineData("./data\r", "a carriage return")]
    [InlineData("./data\n", "a line end")]
    [InlineData("/data\u200b", "an invisible character (U+200B)")]
    [InlineData(" /data", "begins with a space")]
    [InlineData("/data ", "ends with a space")]
    [InlineData("./data # the big disk", "a trailing comment")]
    [InlineData(@"%APPDATA%\raft", "a variable")]
    [InlineData("s3://bucket/backups", "is a URL")]
    [InlineData("file:///data", "is a URL")]
    public void A_slip_is_told_by_its_character(string path, string said) =>
        Assert.Contains(said, PathText.FindMistake(path), StringComparison.Ordinal);

    [Theory]
    [InlineData("/var/lib/raft")]
    [InlineData("./data")]
    [InlineData("d")]
    [InlineData("/mnt/c/Program Files (x86)/raft")]
    [InlineData("/home/o'neil/größe#1")]
    [InlineData("/home/me/backup~")]
    public void An_ordinary_path_is_none(string path) => Assert.Null(PathText.FindMistake(path));

    [Fact]
    public void A_drive_is_a_slip_except_on_Windows() =>
        Assert.Equal(OperatingSystem.IsWindows(), PathText.FindMistake(@"C:\Program Files (x86)\raft") is null);

    [Theory]
    [InlineData("node", "node", "node")]
    [InlineData("my node", "'my node'", "& \"my node\"")]
    [InlineData("a`b’s", "'a`b’s'", "& 'a`b’’s'")]
    public void Program_is_quoted_for_the_shell_of_the_platform(string path, string sh, string powerShell) =>
        Assert.Equal(OperatingSystem.IsWindows() ? powerShell : sh, PathText.QuoteProgram(path));

    [Fact]
    public void A_disk_with_a_number_may_have_folders()
    {
        var disk = Directory.CreateTempSubdirectory("raft disk #").FullName;
        Assert.Null(PathText.FindMistake(Path.Combine(disk, "n1")));
        Directory.Delete(disk);
    }
}
