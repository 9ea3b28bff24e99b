using System.Runtime.CompilerServices;

// Native calls are compiled ahead of time only in an assembly that disables runtime marshalling.
[assembly: DisableRuntimeMarshalling]
