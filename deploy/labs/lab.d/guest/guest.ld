/* Loaded at 1 MiB; everything above 2 MiB is the guest's working set. */
ENTRY(_start)
PHDRS { all PT_LOAD FLAGS(7); }
SECTIONS
{
    . = 1M;
    .text : { KEEP(*(.multiboot)) *(.text .text.*) } :all
    .rodata : { *(.rodata .rodata.*) } :all
    .data : { *(.data .data.*) } :all
    .bss : { *(.bss .bss.* COMMON) } :all
    /DISCARD/ : { *(.note*) *(.comment) *(.eh_frame*) }
}
