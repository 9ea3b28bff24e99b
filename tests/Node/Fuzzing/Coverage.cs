using System.Numerics;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.Loader;
using SharpFuzz;
using SharpFuzz.Common;

namespace RaftCluster.Tests.Node.Fuzzing;

/// <summary>Loads copies of the product's assemblies in which SharpFuzz counts each branch that is taken.</summary>
internal sealed class Coverage : AssemblyLoadContext, IDisposable
{
    // SharpFuzz has one table of this size for the process, so only one search may run at a time.
    private static readonly byte[] _counts = GC.AllocateArray<byte>(1 << 16, pinned: true);

    // For each branch, one bit for each power of two that its count has reached in some execution.
    private readonly byte[] _seen = new byte[_counts.Length];
    private readonly DirectoryInfo _copies = Directory.CreateTempSubdirectory("raftcluster-fuzz-");

    public unsafe Coverage() => Trace.SharedMem = (byte*)Unsafe.AsPointer(ref _counts[0]);

    public int Branches => _seen.Count(static bits => bits != 0);

    /// <summary>Calls the copy of a static method. Its result must have only the framework's types.</summary>
    public T CallInstrumented<T>(Func<T> method) =>
        (T)
            LoadFromAssemblyPath(method.Method.Module.Assembly.Location)
                .ManifestModule.ResolveMethod(method.Method.MetadataToken)!
                .Invoke(null, null)!;

    /// <summary>Resets the counts, and says whether they had anything new.</summary>
    public bool TakeNew()
    {
        var isNew = false;
        for (var at = 0; _counts.AsSpan(at).IndexOfAnyExcept((byte)0) is >= 0 and var skipped; )
        {
            at += skipped;
            var bit = (byte)(1 << BitOperations.Log2(_counts[at]));
            isNew |= (_seen[at] & bit) == 0;
            _seen[at] |= bit;
            _counts[at] = 0;
        }

        Trace.PrevLocation = 0;
        return isNew;
    }

    public void Dispose() => _copies.Delete(recursive: true);

    protected override Assembly? Load(AssemblyName assemblyName)
    {
        var file = $"{assemblyName.Name}.dll";
        if (!file.StartsWith("raft", StringComparison.OrdinalIgnoreCase))
        {
            return null;
        }

        var copy = Path.Combine(_copies.FullName, file);
        File.Copy(Path.Combine(AppContext.BaseDirectory, file), copy);
        Fuzzer.Instrument(copy, static type => type.StartsWith("RaftCluster", StringComparison.Ordinal), Options.Value);
        return LoadFromAssemblyPath(copy);
    }
}
